import { Injectable } from '@nestjs/common';
import { type ControlledTransaction, Kysely, PostgresDialect, sql } from 'kysely';
import { Pool } from 'pg';
import { POOL_SIZE } from '../database';
import { serveShop, SqlStore } from '../manual';

type Tables = Kysely<unknown>;
type Controlled = ControlledTransaction<unknown>;

@Injectable()
class KyselyDatabase extends Kysely<unknown> {
  constructor() {
    super({ dialect: new PostgresDialect({ pool: new Pool({ max: POOL_SIZE }) }) });
  }
}

@Injectable()
class KyselyStore extends SqlStore<Tables> {
  constructor(private readonly db: KyselyDatabase) {
    super();
  }

  begin(isStrict: boolean) {
    const builder = this.db.withSchema('public').startTransaction();
    return (isStrict ? builder.setIsolationLevel('repeatable read') : builder).execute();
  }

  end(tx: Controlled, commits: boolean) {
    return (commits ? tx.commit() : tx.rollback()).execute();
  }

  withCallback<Result>(work: (tx: Tables) => Promise<Result>, isStrict: boolean) {
    const builder = this.db.transaction();
    return (isStrict ? builder.setIsolationLevel('repeatable read').setAccessMode('read only') : builder).execute(work);
  }

  async undo(tx: Controlled, work: (tx: Tables) => Promise<unknown>) {
    const savepoint = await tx.savepoint('trial').execute();
    await work(savepoint);
    await savepoint.rollbackToSavepoint('trial').execute();
  }

  async query(text: string, tx: Tables = this.db) {
    return (await sql.raw(text).execute(tx)).rows;
  }
}

serveShop(KyselyStore, { providers: [KyselyDatabase] });
