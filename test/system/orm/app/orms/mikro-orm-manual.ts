import { MikroOrmModule } from '@mikro-orm/nestjs';
import { EntityManager, EntitySchema, IsolationLevel, PostgreSqlDriver, RequestContext } from '@mikro-orm/postgresql';
import { Injectable } from '@nestjs/common';
import { ignoreRollback, POOL_SIZE, Rollback } from '../database';
import { serveShop, SqlStore } from '../manual';

class Account {
  id!: number;
  balance!: number;
}

const schema = new EntitySchema({
  class: Account,
  properties: { id: { type: 'integer', primary: true }, balance: { type: 'integer' } },
});

const optionsOf = (isStrict: boolean) => (isStrict ? { isolationLevel: IsolationLevel.REPEATABLE_READ } : {});

@Injectable()
class MikroOrmStore extends SqlStore<EntityManager> {
  constructor(private readonly em: EntityManager) {
    super();
  }

  /** A route uses the global manager, which passes its calls to that of the request. */
  async begin(isStrict: boolean) {
    const em = RequestContext.getEntityManager() ? this.em : this.em.fork();
    await em.begin(optionsOf(isStrict));
    return em;
  }

  end(em: EntityManager, commits: boolean) {
    return commits ? em.commit() : em.rollback();
  }

  withCallback<Result>(work: (em: EntityManager) => Promise<Result>, isStrict: boolean) {
    return this.em.fork().transactional(work, optionsOf(isStrict));
  }

  undo(em: EntityManager, work: (em: EntityManager) => Promise<unknown>) {
    return em.transactional(inner => work(inner).then(() => Promise.reject(new Rollback()))).catch(ignoreRollback);
  }

  override async read(id: number, em = this.em.fork()) {
    return (await em.findOneOrFail(Account, id, { refresh: true })).balance;
  }

  query(sql: string, em = this.em.fork()) {
    return em.execute(sql);
  }
}

const { PGHOST: host, PGUSER: user, PGDATABASE: dbName } = process.env;
const options = { driver: PostgreSqlDriver, host, user, dbName, entities: [schema], pool: { max: POOL_SIZE } };

serveShop(MikroOrmStore, { imports: [MikroOrmModule.forRoot(options)] });
