import {
  Body,
  type CallHandler,
  ConflictException,
  Controller,
  type ExecutionContext,
  Inject,
  Injectable,
  type NestInterceptor,
  Post,
  Req,
  UseInterceptors,
} from '@nestjs/common';
import { defer, lastValueFrom } from 'rxjs';
import { AccountsService } from './accounts';
import { type Account, Database, ignoreRollback, Rollback, type UnfollowedDatabase, type Work } from './database';
import { outsideHandlers, Probe } from './serve';

type Deposit = [id: number, amount: number, rollBack: boolean];

/** Runs transactions that the cache does not follow, and pauses before their end. */
@Injectable()
export class TransactionHelper {
  constructor(
    @Inject(Database) private readonly database: UnfollowedDatabase,
    private readonly probe: Probe,
  ) {}

  run(work: Work<unknown>, rollBack: boolean) {
    return this.database.unfollowed(async tx => {
      const result = await work(tx);
      await this.probe.pause();
      if (rollBack) throw new ConflictException('rolled back');
      return result;
    });
  }
}

@Injectable()
class TransactionInterceptor implements NestInterceptor {
  constructor(private readonly helper: TransactionHelper) {}

  intercept(context: ExecutionContext, next: CallHandler) {
    const request = context.switchToHttp().getRequest();
    const [, , rollBack]: Deposit = request.body;
    const handle = (tx: unknown) => {
      request.tx = tx;
      return lastValueFrom(next.handle());
    };
    return defer(() => this.helper.run(handle, rollBack));
  }
}

@Controller('unfollowed')
export class UnfollowedController {
  constructor(
    private readonly helper: TransactionHelper,
    private readonly accounts: AccountsService,
    @Inject(Database) private readonly database: UnfollowedDatabase,
  ) {}

  @Post('helper')
  withHelper(@Body() [id, amount, rollBack]: Deposit) {
    return this.helper.run(tx => this.deposit(id, amount, tx), rollBack);
  }

  @Post('interceptor')
  @UseInterceptors(TransactionInterceptor)
  withInterceptor(@Body() [id, amount]: Deposit, @Req() { tx }: { tx: unknown }) {
    return this.deposit(id, amount, tx);
  }

  @Post('job')
  asJob(@Body() deposit: Deposit) {
    return outsideHandlers(() => this.withHelper(deposit));
  }

  /** Replies with the balances before and after the transaction's end. */
  @Post('read-twice')
  async readTwice(@Body() [id, amount, rollBack]: Deposit) {
    let before: Account | null | undefined;
    const work = async (tx: unknown) => {
      await this.accounts.deposit(id, amount, tx);
      // Takes the connection whose row is about to become wrong.
      before = await this.accounts.findOne(id, rollBack ? tx : undefined);
      if (rollBack) throw new Rollback();
    };
    await this.database.unfollowed(work).catch(ignoreRollback);
    const after = await this.accounts.findOne(id);
    return { result: [before?.balance, after?.balance] };
  }

  /** Replies with the balance that the transaction saw after the deposit. */
  private async deposit(id: number, amount: number, tx: unknown) {
    await this.accounts.deposit(id, amount, tx);
    return { result: await this.accounts.balance(id, tx) };
  }
}
