import { Client, Pool, type PoolClient } from 'pg';
import { OFFERS_PER_PRODUCT, PRODUCTS } from './workload.js';

const POOL_SIZE = 4;

export interface DatabaseAddress {
  /** The folder of PostgreSQL's Unix socket. */
  readonly host: string;
  readonly database: string;
}

export interface Offer {
  readonly id: number;
  readonly seller: string;
  readonly description: string;
  readonly cents: number;
}

/** A replica's connections. They stay open, so that the same processes of PostgreSQL serve all runs. */
export class Database {
  loads = 0;

  private constructor(private readonly pool: Pool) {}

  static async connect(address: DatabaseAddress): Promise<Database> {
    const pool = new Pool({ ...address, user: 'postgres', max: POOL_SIZE, idleTimeoutMillis: 0 });
    const clients = await Promise.all(Array.from({ length: POOL_SIZE }, () => pool.connect()));
    for (const client of clients) client.release();
    return new Database(pool);
  }

  async findOffers(product: number): Promise<Offer[]> {
    this.loads++;
    const sql = 'SELECT id, seller, description, cents FROM offers WHERE product = $1 ORDER BY id';
    return (await this.pool.query(sql, [product])).rows;
  }

  /** Raises the price of the first offer, and returns the new one. */
  raisePrice(product: number): Promise<number> {
    return this.transaction(client => this.raisePriceOn(client, product));
  }

  private async raisePriceOn(client: PoolClient, product: number): Promise<number> {
    const sql = 'UPDATE offers SET cents = cents + 1 WHERE product = $1 AND id = 1 RETURNING cents';
    return (await client.query(sql, [product])).rows[0].cents;
  }

  private async transaction<Result>(work: (client: PoolClient) => Promise<Result>): Promise<Result> {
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
}

export async function createDatabase(address: DatabaseAddress): Promise<void> {
  await queryServer(address.host, `CREATE DATABASE "${address.database}"`);
  await queryOnce(
    address,
    `CREATE TABLE offers AS
       SELECT product, id, 'Seller ' || id AS seller, md5(product || ' ' || id) AS description, 1000 AS cents
       FROM generate_series(1, ${PRODUCTS}) product, generate_series(1, ${OFFERS_PER_PRODUCT}) id ORDER BY product, id;
     ALTER TABLE offers ADD PRIMARY KEY (product, id);
     ANALYZE offers`,
  );
}

/** The processes that serve this database, and the permanent ones that serve all. */
export async function postgresPids({ host, database }: DatabaseAddress): Promise<number[]> {
  const rows = await queryServer<{ pid: number }>(
    host,
    `SELECT pid FROM pg_stat_activity
     WHERE (datname = '${database}' OR datname IS NULL) AND backend_type <> 'autovacuum worker'`,
  );
  return rows.map(({ pid }) => pid);
}

export async function postgresVersion(host: string): Promise<string> {
  const [row] = await queryServer<{ server_version: string }>(host, 'SHOW server_version');
  return row!.server_version.split(' ')[0]!;
}

function queryServer<Row>(host: string, sql: string): Promise<Row[]> {
  return queryOnce({ host, database: 'postgres' }, sql);
}

async function queryOnce<Row>(address: DatabaseAddress, sql: string): Promise<Row[]> {
  const client = new Client({ ...address, user: 'postgres' });
  await client.connect();
  try {
    return (await client.query(sql)).rows;
  } finally {
    await client.end();
  }
}
