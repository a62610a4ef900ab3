import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, type ModuleMetadata, type Type } from '@nestjs/common';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCached, GwyhCacheModule, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { Database } from './database';
import { Probe, serve } from './serve';

class Rollback extends Error {}

export function ignoreRollback(error: unknown) {
  if (!(error instanceof Rollback)) throw error;
}

@Injectable()
class AccountsService {
  constructor(private readonly database: Database) {}

  @GwyhCached({ key: (id: number) => `account:${id}` })
  findOne(id: number, tx?: unknown) {
    return this.database.find(id, tx);
  }

  /** Nothing invalidates this key. */
  @GwyhCached({ key: (id: number) => `balance:${id}` })
  async balance(id: number, tx?: unknown) {
    return (await this.findOne(id, tx))?.balance;
  }

  @GwyhInvalidates({ keys: ['accounts'] })
  create(id: number, tx?: unknown) {
    return this.database.query(`INSERT INTO account VALUES (${id}, 0)`, tx);
  }

  @GwyhInvalidates({ keys: (id: number) => [`account:${id}`] })
  async update(id: number, balance: number) {
    await this.database.query(`UPDATE account SET balance = ${balance} WHERE id = ${id}`);
    return this.findOne(id);
  }

  @GwyhInvalidates({ keys: (id: number) => [`account:${id}`] })
  async deposit(id: number, amount: number, tx?: unknown) {
    const account = (await this.findOne(id, tx))!;
    account.balance += amount;
    await this.database.save(account, tx);
  }

  @GwyhCached({ key: (tenant: string) => `notes:${tenant}`, ttlMs: 5, staleMs: 60_000 })
  async notes(_tenant: string, tx?: unknown) {
    // Long enough for a refresh in the background to outlive its transaction.
    await sleep(10);
    return this.database.query('SELECT tenant FROM note', tx);
  }
}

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
  database: Type<Database>;
  /** For the option `transactions`. */
  token: string | object;
  services?: Record<string, Type>;
}

export function serveBank({ database, token, imports = [], providers = [], services }: Orm) {
  const options = { ttlMs: 600_000, ...(process.env.WITHOUT_OPTION !== 'true' && { transactions: [token] }) };
  const root = {
    imports: [...imports, GwyhModule.forRoot(), GwyhCacheModule.forRoot(options)],
    providers: [...providers, AccountsService, BankService, { provide: Database, useClass: database }],
  };
  void serve(root, { accounts: AccountsService, bank: BankService, ...services });
}
