import { ClsPluginTransactional, Propagation, Transactional, TransactionHost } from '@nestjs-cls/transactional';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { Injectable } from '@nestjs/common';
import { TypeOrmModule } from '@nestjs/typeorm';
import { ClsModule } from 'nestjs-cls';
import { GwyhCache } from 'nestjs-gwyh/cache';
import { DataSource, EntityManager } from 'typeorm';
import { serveBank } from '../bank';
import { type Database, ignoreRollback, type UnfollowedDatabase, type Work } from '../database';
import { Account, OPTIONS } from './typeorm-options';
import { AccountSubscriber } from './typeorm-subscriber';

@Injectable()
class TypeOrmDatabase implements Database<EntityManager>, UnfollowedDatabase<EntityManager> {
  readonly ways: Database<EntityManager>['ways'] = {
    '@Transactional() of nestjs-cls': work => this.decorated(work),
    'dataSource.transaction()': work => this.dataSource.transaction(work),
    'manager.transaction()': work => this.manager.transaction('READ COMMITTED', work),
    // The error is swallowed, as in Nest's documentation.
    'a QueryRunner in cache.transaction()': work =>
      this.cache.transaction(() => this.unfollowed(work).catch(ignoreRollback)),
  };

  constructor(
    private readonly dataSource: DataSource,
    private readonly manager: EntityManager,
    private readonly host: TransactionHost<TransactionalAdapterTypeOrm>,
    private readonly cache: GwyhCache,
  ) {}

  async unfollowed(work: Work<EntityManager>) {
    const runner = this.dataSource.createQueryRunner();
    await runner.connect();
    await runner.startTransaction();
    try {
      const result = await work(runner.manager);
      await runner.commitTransaction();
      return result;
    } catch (error) {
      await runner.rollbackTransaction();
      throw error;
    } finally {
      await runner.release();
    }
  }

  serializable(work: Work<EntityManager>) {
    return this.dataSource.transaction('SERIALIZABLE', work);
  }

  savepoint(work: Work<EntityManager>, tx?: EntityManager) {
    return tx ? tx.transaction(work) : this.host.withTransaction(Propagation.Nested, () => work());
  }

  find(id: number, tx = this.host.tx) {
    return tx.findOneBy(Account, { id });
  }

  save(account: Account, tx = this.host.tx) {
    return tx.save(account);
  }

  query(sql: string, tx = this.host.tx) {
    return tx.query(sql);
  }

  @Transactional()
  private decorated(work: Work<EntityManager>) {
    return work();
  }
}

const plugin = new ClsPluginTransactional({
  adapter: new TransactionalAdapterTypeOrm({ dataSourceToken: DataSource }),
});

serveBank({
  database: TypeOrmDatabase,
  imports: [TypeOrmModule.forRoot(OPTIONS), ClsModule.forRoot({ plugins: [plugin] })],
  providers: [AccountSubscriber],
  services: { subscriber: AccountSubscriber },
});
