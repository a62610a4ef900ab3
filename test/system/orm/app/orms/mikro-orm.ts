import { MikroOrmModule } from '@mikro-orm/nestjs';
import { EntityManager, EntitySchema, IsolationLevel, PostgreSqlDriver, wrap } from '@mikro-orm/postgresql';
import { Injectable } from '@nestjs/common';
import { GwyhCached, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { serveBank } from '../bank';
import { type Database, POOL_SIZE, type Work } from '../database';
import { Probe } from '../serve';

class Account {
  id!: number;
  balance!: number;
}

const schema = new EntitySchema({
  class: Account,
  properties: { id: { type: 'integer', primary: true }, balance: { type: 'integer' } },
});

/** What only MikroORM has: an identity map, and `begin()`. */
@Injectable()
class MikroOrmService {
  constructor(
    private readonly em: EntityManager,
    private readonly probe: Probe,
  ) {}

  @GwyhCached({ key: (id: number) => `account:${id}` })
  async findOne(id: number, options: object) {
    return wrap(await this.em.findOneOrFail(Account, id, options)).toObject();
  }

  async findAfterOwnQuery(id: number, options: object) {
    await this.em.findOneOrFail(Account, id);
    await this.probe.pause();
    await this.findOne(id, options);
  }

  async changeAfterFind(id: number, options: object) {
    await this.findOne(id, options);
    await this.changeWithoutFlush(id);
  }

  @GwyhInvalidates({ keys: (id: number) => [`account:${id}`] })
  private async changeWithoutFlush(id: number) {
    (await this.em.findOneOrFail(Account, id)).balance = -1;
    await this.probe.pause();
  }
}

/** Takes the decorator, because versions 6 and 7 have it in different packages. */
export function serveMikroOrm(Transactional: () => MethodDecorator) {
  @Injectable()
  class MikroOrmDatabase implements Database {
    readonly ways: Database['ways'] = {
      'em.transactional()': work => this.em.transactional(() => work()),
      '@Transactional()': work => this.decorated(work),
    };

    constructor(private readonly em: EntityManager) {}

    serializable(work: Work<unknown>) {
      return this.em.transactional(() => work(), { isolationLevel: IsolationLevel.SERIALIZABLE });
    }

    savepoint(work: Work<unknown>) {
      return this.em.transactional(() => work());
    }

    find(id: number) {
      return this.em.findOne(Account, id, { refresh: true });
    }

    save() {
      return this.em.flush();
    }

    query(sql: string) {
      return this.em.execute(sql);
    }

    @Transactional()
    private async decorated(work: Work<unknown>) {
      return work();
    }
  }

  const { PGHOST: host, PGUSER: user, PGDATABASE: dbName } = process.env;
  const options = { driver: PostgreSqlDriver, host, user, dbName, entities: [schema], pool: { max: POOL_SIZE } };
  serveBank({
    database: MikroOrmDatabase,
    imports: [MikroOrmModule.forRoot(options)],
    providers: [MikroOrmService],
    services: { mikroOrm: MikroOrmService },
  });
}
