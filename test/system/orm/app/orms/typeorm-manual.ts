import { Injectable } from '@nestjs/common';
import { TypeOrmModule } from '@nestjs/typeorm';
import { DataSource, type DataSourceOptions, type EntityManager } from 'typeorm';
import { POOL_SIZE } from '../database';
import { serveShop, SqlStore } from '../manual';

@Injectable()
class TypeOrmStore extends SqlStore<EntityManager> {
  constructor(private readonly dataSource: DataSource) {
    super();
  }

  async begin(isStrict: boolean) {
    const runner = this.dataSource.createQueryRunner();
    await runner.startTransaction(isStrict ? 'REPEATABLE READ' : undefined);
    return runner.manager;
  }

  async end({ queryRunner }: EntityManager, commits: boolean) {
    await (commits ? queryRunner!.commitTransaction() : queryRunner!.rollbackTransaction());
    await queryRunner!.release();
  }

  withCallback<Result>(work: (tx: EntityManager) => Promise<Result>, isStrict: boolean) {
    return isStrict ? this.dataSource.transaction('REPEATABLE READ', work) : this.dataSource.transaction(work);
  }

  async undo(tx: EntityManager, work: (tx: EntityManager) => Promise<unknown>) {
    await tx.queryRunner!.startTransaction();
    await work(tx);
    await tx.queryRunner!.rollbackTransaction();
  }

  query(sql: string, tx = this.dataSource.manager) {
    return tx.query(sql);
  }
}

const socketPath = process.env.MYSQL_SOCKET;
const options: DataSourceOptions = socketPath
  ? { type: 'mysql', socketPath, username: 'root', database: 'test', poolSize: POOL_SIZE }
  : { type: 'postgres', poolSize: POOL_SIZE };

serveShop(TypeOrmStore, { imports: [TypeOrmModule.forRoot(options)] });
