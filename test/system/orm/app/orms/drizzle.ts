import { Inject, Injectable } from '@nestjs/common';
import { eq } from 'drizzle-orm';
import { drizzle, type NodePgDatabase } from 'drizzle-orm/node-postgres';
import { integer, pgTable } from 'drizzle-orm/pg-core';
import { serveBank } from '../bank';
import { type Account, type Database, POOL_SIZE, type Work } from '../database';

const accounts = pgTable('account', { id: integer().primaryKey(), balance: integer().notNull() });

@Injectable()
class DrizzleDatabase implements Database<NodePgDatabase> {
  readonly ways: Database<NodePgDatabase>['ways'] = { 'db.transaction()': work => this.db.transaction(work) };

  constructor(@Inject('DRIZZLE') private readonly db: NodePgDatabase) {}

  serializable(work: Work<NodePgDatabase>) {
    return this.db.transaction(work, { isolationLevel: 'serializable' });
  }

  savepoint(work: Work<NodePgDatabase>, tx: NodePgDatabase) {
    return tx.transaction(work);
  }

  async find(id: number, tx = this.db) {
    return (await tx.select().from(accounts).where(eq(accounts.id, id)))[0];
  }

  save({ id, balance }: Account, tx = this.db) {
    return tx.update(accounts).set({ balance }).where(eq(accounts.id, id));
  }

  async query(sql: string, tx = this.db) {
    return (await tx.execute(sql)).rows;
  }
}

serveBank({
  database: DrizzleDatabase,
  providers: [{ provide: 'DRIZZLE', useFactory: () => drizzle({ connection: { max: POOL_SIZE } }) }],
});
