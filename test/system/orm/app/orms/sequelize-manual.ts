import { Injectable } from '@nestjs/common';
import { QueryTypes, Sequelize, Transaction } from 'sequelize';
import { POOL_SIZE } from '../database';
import { serveShop, SqlStore } from '../manual';

const optionsOf = (isStrict: boolean) =>
  isStrict ? { isolationLevel: Transaction.ISOLATION_LEVELS.REPEATABLE_READ } : {};

@Injectable()
class SequelizeStore extends SqlStore<Transaction> {
  constructor(private readonly sequelize: Sequelize) {
    super();
  }

  begin(isStrict: boolean) {
    return this.sequelize.transaction(optionsOf(isStrict));
  }

  end(tx: Transaction, commits: boolean) {
    return commits ? tx.commit() : tx.rollback();
  }

  withCallback<Result>(work: (tx: Transaction) => Promise<Result>, isStrict: boolean) {
    return this.sequelize.transaction(optionsOf(isStrict), work);
  }

  async undo(transaction: Transaction, work: (tx: Transaction) => Promise<unknown>) {
    const savepoint = await this.sequelize.transaction({ transaction });
    await work(savepoint);
    await savepoint.rollback();
  }

  query(sql: string, transaction?: Transaction) {
    return this.sequelize.query(sql, { transaction, type: QueryTypes.SELECT });
  }
}

const useFactory = () =>
  new Sequelize({ dialect: 'postgres', host: process.env.PGHOST, logging: false, pool: { max: POOL_SIZE } });

serveShop(SequelizeStore, { providers: [{ provide: Sequelize, useFactory }] });
