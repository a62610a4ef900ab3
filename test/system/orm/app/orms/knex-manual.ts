import { Inject, Injectable } from '@nestjs/common';
import { knex, type Knex } from 'knex';
import { POOL_SIZE } from '../database';
import { serveShop, SqlStore } from '../manual';

const optionsOf = (isStrict: boolean): Knex.TransactionConfig =>
  isStrict ? { isolationLevel: 'repeatable read' } : {};

@Injectable()
class KnexStore extends SqlStore<Knex.Transaction> {
  constructor(@Inject('KNEX') private readonly db: Knex) {
    super();
  }

  begin(isStrict: boolean) {
    return isStrict ? this.db.transactionProvider(optionsOf(true))() : this.db.transaction();
  }

  end(tx: Knex.Transaction, commits: boolean) {
    return commits ? tx.commit() : tx.rollback();
  }

  withCallback<Result>(work: (tx: Knex.Transaction) => Promise<Result>, isStrict: boolean) {
    return this.db.transaction(work, optionsOf(isStrict));
  }

  async undo(tx: Knex.Transaction, work: (tx: Knex.Transaction) => Promise<unknown>) {
    const savepoint = await tx.transaction();
    await work(savepoint);
    await savepoint.rollback();
  }

  async query(sql: string, tx: Knex = this.db) {
    return (await tx.raw(sql)).rows;
  }
}

const useFactory = () => knex({ client: 'pg', connection: { host: process.env.PGHOST }, pool: { max: POOL_SIZE } });

serveShop(KnexStore, { providers: [{ provide: 'KNEX', useFactory }] });
