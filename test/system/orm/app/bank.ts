import { Injectable, type ModuleMetadata, type Type } from '@nestjs/common';
import type { AbstractHttpAdapter } from '@nestjs/core';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCacheModule } from 'nestjs-gwyh/cache';
import { AccountsService } from './accounts';
import { Database, ignoreRollback, Rollback, type UnfollowedDatabase } from './database';
import { Probe, serve } from './serve';
import { TransactionHelper, UnfollowedController } from './unfollowed';

interface Plan {
  /** What a savepoint deposits, and whether it is rolled back. */
  bonus?: { amount: number; rollBack: boolean };
  pause?: boolean;
  rollBack?: boolean;
}

/** Calls the other service in transactions, and knows nothing of the cache. */
@Injectable()
class BankService {
  constructor(
    private readonly database: Database,
    private readonly accounts: AccountsService,
    private readonly probe: Probe,
  ) {}

  ways() {
    return Object.keys(this.database.ways);
  }

  /** Returns the account and the balance that the transaction saw at its end, unless it is rolled back. */
  deposit(way: string, id: number, amount: number, { bonus, pause, rollBack }: Plan = {}) {
    const { database, accounts } = this;
    return database.ways[way](async tx => {
      await database.query(`SELECT id FROM account WHERE id = ${id} FOR UPDATE`, tx);
      await accounts.deposit(id, amount, tx);
      if (bonus) await this.inSavepoint(id, inner => accounts.deposit(id, bonus.amount, inner), bonus.rollBack, tx);
      const seen = [(await accounts.findOne(id, tx))?.balance, await accounts.balance(id, tx)];
      if (pause) await this.probe.pause();
      if (rollBack) throw new Rollback();
      return seen;
    }).catch(ignoreRollback);
  }

  /** Only the isolation level protects the read. */
  async sell(id: number, { pause }: Plan = {}) {
    await this.database.serializable(async tx => {
      const stock = await this.accounts.balance(id, tx);
      if (pause) await this.probe.pause();
      await this.accounts.update(id, stock! - 1, tx);
    });
  }

  createAndRollBack(way: string, id: number, rolledBack: 'savepoint' | 'transaction') {
    return this.database.ways[way](async tx => {
      await this.inSavepoint(id, inner => this.accounts.create(id, inner), rolledBack === 'savepoint', tx);
      if (rolledBack === 'transaction') throw new Rollback();
    }).catch(ignoreRollback);
  }

  balance(way: string, id: number, { pause }: Plan = {}) {
    return this.database.ways[way](async tx => {
      if (pause) await this.probe.pause();
      return this.accounts.balance(id, tx);
    });
  }

  notes(way: string, tenant: string) {
    return this.database.ways[way](async tx => {
      await this.database.query(`SELECT set_config('app.tenant', '${tenant}', true)`, tx);
      return this.accounts.notes(tenant, tx);
    });
  }

  private inSavepoint(id: number, write: (tx: unknown) => Promise<unknown>, rollBack: boolean, tx: unknown) {
    const work = async (inner: unknown) => {
      await write(inner);
      await this.accounts.balance(id, inner);
      if (rollBack) throw new Rollback();
    };
    return this.database.savepoint(work, tx).catch(ignoreRollback);
  }
}

interface Orm extends ModuleMetadata {
  database: Type<Database | UnfollowedDatabase>;
  adapter?: AbstractHttpAdapter;
  services?: Record<string, Type>;
}

export function serveBank({ database, adapter, imports = [], providers = [], services }: Orm) {
  const options = process.env.OPT_OUT === 'true' ? { transactions: [], commitLagMs: 0 } : {};
  const root = {
    imports: [...imports, GwyhModule.forRoot(), GwyhCacheModule.forRoot(options)],
    controllers: [UnfollowedController],
    providers: [
      ...providers,
      AccountsService,
      BankService,
      TransactionHelper,
      { provide: Database, useClass: database },
    ],
  };
  void serve(root, { accounts: AccountsService, bank: BankService, ...services }, adapter);
}
