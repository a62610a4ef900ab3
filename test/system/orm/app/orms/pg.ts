import { Injectable } from '@nestjs/common';
import { Pool, type PoolClient } from 'pg';
import { serveBank } from '../bank';
import { type Account, POOL_SIZE, type UnfollowedDatabase, type Work } from '../database';

@Injectable()
class PgDatabase implements UnfollowedDatabase<PoolClient> {
  private readonly pool = new Pool({ max: POOL_SIZE });

  async unfollowed(work: Work<PoolClient>) {
    const client = await this.pool.connect();
    try {
      await client.query('BEGIN');
      const result = await work(client);
      await client.query('COMMIT');
      return result;
    } catch (error) {
      await client.query('ROLLBACK');
      throw error;
    } finally {
      client.release();
    }
  }

  async find(id: number, tx?: PoolClient) {
    return (await this.query(`SELECT * FROM account WHERE id = ${id}`, tx))[0];
  }

  save({ id, balance }: Account, tx?: PoolClient) {
    return this.query(`UPDATE account SET balance = ${balance} WHERE id = ${id}`, tx);
  }

  async query(sql: string, tx?: PoolClient) {
    return (await (tx ?? this.pool).query(sql)).rows;
  }
}

serveBank({ database: PgDatabase });
