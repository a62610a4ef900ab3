import { Injectable } from '@nestjs/common';
import { QueryTypes, Sequelize, Transaction } from 'sequelize';
import { serveBank } from '../bank';
import { type Account, type Database, POOL_SIZE, type Work } from '../database';

@Injectable()
class SequelizeDatabase implements Database<Transaction> {
  readonly ways: Database<Transaction>['ways'] = {
    'sequelize.transaction()': work => this.sequelize.transaction(work),
  };

  constructor(private readonly sequelize: Sequelize) {}

  serializable(work: Work<Transaction>) {
    return this.sequelize.transaction({ isolationLevel: Transaction.ISOLATION_LEVELS.SERIALIZABLE }, work);
  }

  savepoint(work: Work<Transaction>, transaction: Transaction) {
    return this.sequelize.transaction({ transaction }, work);
  }

  async find(id: number, transaction?: Transaction) {
    return (await this.query(`SELECT id, balance FROM account WHERE id = ${id}`, transaction))[0] as
      | Account
      | undefined;
  }

  save({ id, balance }: Account, transaction?: Transaction) {
    return this.query(`UPDATE account SET balance = ${balance} WHERE id = ${id}`, transaction);
  }

  query(sql: string, transaction?: Transaction) {
    return this.sequelize.query(sql, { transaction, type: QueryTypes.SELECT });
  }
}

const useFactory = () =>
  new Sequelize({ dialect: 'postgres', host: process.env.PGHOST, logging: false, pool: { max: POOL_SIZE } });

serveBank({ database: SequelizeDatabase, providers: [{ provide: Sequelize, useFactory }] });
