import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable } from '@nestjs/common';
import { GwyhCached, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { Database } from './database';
import { outsideHandlers, Probe } from './serve';

@Injectable()
export class AccountsService {
  constructor(
    private readonly database: Database,
    private readonly probe: Probe,
  ) {}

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
  async update(id: number, balance: number, tx?: unknown) {
    await this.database.query(`UPDATE account SET balance = ${balance} WHERE id = ${id}`, tx);
    return this.findOne(id, tx);
  }

  @GwyhInvalidates({ keys: (id: number) => [`account:${id}`] })
  async deposit(id: number, amount: number, tx?: unknown) {
    const account = (await this.findOne(id, tx))!;
    account.balance += amount;
    await this.database.save(account, tx);
  }

  startImport(id: number, balance: number) {
    void outsideHandlers(() => this.import(id, balance));
  }

  @GwyhInvalidates({ keysOf: (ids: number[]) => ids.map(id => `account:${id}`) })
  async import(id: number, balance: number) {
    await this.database.query(`UPDATE account SET balance = ${balance} WHERE id = ${id}`);
    await this.probe.pause();
    return [id];
  }

  @GwyhCached({ key: (tenant: string) => `notes:${tenant}`, ttlMs: 5, staleMs: 60_000 })
  async notes(_tenant: string, tx?: unknown) {
    // Long enough for a refresh in the background to outlive its transaction.
    await sleep(10);
    return this.database.query('SELECT tenant FROM note', tx);
  }
}
