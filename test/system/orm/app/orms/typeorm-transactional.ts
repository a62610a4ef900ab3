import { Injectable } from '@nestjs/common';
import { InjectRepository, TypeOrmModule } from '@nestjs/typeorm';
import { DataSource, Repository } from 'typeorm';
import {
  addTransactionalDataSource,
  initializeTransactionalContext,
  IsolationLevel,
  StorageDriver,
  Transactional,
} from 'typeorm-transactional';
import { serveBank } from '../bank';
import type { Database, Work } from '../database';
import { Account, OPTIONS } from './typeorm-options';

@Injectable()
class TransactionalDatabase implements Database {
  readonly ways: Database['ways'] = { '@Transactional()': work => this.decorated(work) };

  constructor(@InjectRepository(Account) private readonly accounts: Repository<Account>) {}

  @Transactional({ isolationLevel: IsolationLevel.SERIALIZABLE })
  serializable(work: Work<unknown>) {
    return work();
  }

  /** This library's `Propagation.NESTED` begins an independent transaction. */
  savepoint(work: Work<unknown>) {
    return this.accounts.manager.transaction(() => work());
  }

  find(id: number) {
    return this.accounts.findOneBy({ id });
  }

  save(account: Account) {
    return this.accounts.save(account);
  }

  query(sql: string) {
    return this.accounts.query(sql);
  }

  @Transactional()
  private decorated(work: Work<unknown>) {
    return work();
  }
}

initializeTransactionalContext({ storageDriver: StorageDriver.AUTO });
serveBank({
  database: TransactionalDatabase,
  imports: [
    TypeOrmModule.forRootAsync({
      useFactory: () => OPTIONS,
      dataSourceFactory: async () => addTransactionalDataSource(new DataSource(OPTIONS)),
    }),
    TypeOrmModule.forFeature([Account]),
  ],
});
