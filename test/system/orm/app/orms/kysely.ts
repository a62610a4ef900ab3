import { Injectable } from '@nestjs/common';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { Kysely, PostgresDialect, sql } from 'kysely';
import { Pool } from 'pg';
import { serveBank } from '../bank';
import { type Account, POOL_SIZE, type UnfollowedDatabase, type Work } from '../database';

type Tables = Kysely<{ account: Account }>;

@Injectable()
class KyselyDatabase implements UnfollowedDatabase<Tables> {
  private readonly db: Tables = new Kysely({ dialect: new PostgresDialect({ pool: new Pool({ max: POOL_SIZE }) }) });

  unfollowed(work: Work<Tables>) {
    return this.db.transaction().execute(work);
  }

  find(id: number, tx = this.db) {
    return tx.selectFrom('account').selectAll().where('id', '=', id).executeTakeFirst();
  }

  save({ id, balance }: Account, tx = this.db) {
    return tx.updateTable('account').set({ balance }).where('id', '=', id).execute();
  }

  async query(text: string, tx = this.db) {
    return (await sql.raw(text).execute(tx)).rows;
  }
}

serveBank({ database: KyselyDatabase, adapter: new FastifyAdapter() });
