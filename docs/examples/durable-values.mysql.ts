// CREATE TABLE durable_values (name varbinary(3072) PRIMARY KEY, value mediumblob NOT NULL, expires_at datetime(3) NOT NULL, INDEX (expires_at));
//
// For MySQL 8 and newer. Copy this file as durable-values.ts, and provide a pool of mysql2/promise:
//
// mysql2:  { provide: MySqlPool, useValue: pool }
// TypeORM: { provide: MySqlPool, inject: [DataSource], useFactory: source => source.driver.pool.promise() }
// Drizzle: { provide: MySqlPool, useValue: db.$client.promise() }
//
// If you give Drizzle a pool of mysql2/promise, use the first line.
// Prisma does not return the result of an increment, so create a pool of mysql2 beside it.
import { Injectable, Logger } from '@nestjs/common';

export abstract class MySqlPool {
  abstract execute(sql: string, values: unknown[]): Promise<[unknown, unknown]>;
}

type Result = { affectedRows: number; insertId: number };

const FOREVER_MS = 100 * 365 * 86_400_000;
const MAX_ATTEMPTS = 5;
const EXPIRY = 'UTC_TIMESTAMP(3) + INTERVAL ? * 1000 MICROSECOND';
const IS_LIVE = 'durable_values.expires_at > UTC_TIMESTAMP(3)';
const KEEP_EXPIRY = `expires_at = IF(${IS_LIVE}, durable_values.expires_at, new.expires_at)`;

/**
 * Redis's strings in a table. Each method is one atomic statement, and values expire by the database's clock.
 * MySQL has no RETURNING, so a statement passes its result to LAST_INSERT_ID(), which reports it as `insertId`.
 */
@Injectable()
export class DurableValues {
  private readonly cleanup = setInterval(
    () => this.deleteExpired().catch(error => Logger.error(error)),
    60_000,
  ).unref();

  constructor(private readonly pool: MySqlPool) {}

  async get(key: string): Promise<string | null> {
    const sql = `SELECT value FROM durable_values WHERE name = ? AND ${IS_LIVE}`;
    const [row] = await this.run<{ value: Buffer }[]>(sql, [key]);
    return row?.value.toString() ?? null;
  }

  async set(key: string, value: string, ttlMs = FOREVER_MS) {
    await this.run(
      `INSERT INTO durable_values VALUES (?, ?, ${EXPIRY}) AS new
       ON DUPLICATE KEY UPDATE value = new.value, expires_at = new.expires_at`,
      [key, value, ttlMs],
    );
  }

  /** Resolves with true if this call has stored the value, like SET NX. */
  async setIfAbsent(key: string, value: string, ttlMs = FOREVER_MS): Promise<boolean> {
    const { insertId } = await this.run(
      `INSERT INTO durable_values VALUES (?, ?, ${EXPIRY}) AS new
       ON DUPLICATE KEY UPDATE value = IF(LAST_INSERT_ID(${IS_LIVE}), durable_values.value, new.value), ${KEEP_EXPIRY}`,
      [key, value, ttlMs],
    );
    return Number(insertId) === 0;
  }

  /** Resolves with the new count, like INCRBY. Only the call that starts a count sets its expiry. */
  async increment(key: string, by = 1, ttlMs = FOREVER_MS): Promise<number> {
    const sum = `CAST(IF(${IS_LIVE}, durable_values.value, 0) AS SIGNED) + CAST(new.value AS SIGNED)`;
    const { insertId } = await this.run(
      `INSERT INTO durable_values VALUES (?, CAST(LAST_INSERT_ID(CAST(? AS SIGNED)) AS SIGNED), ${EXPIRY}) AS new
       ON DUPLICATE KEY UPDATE value = CAST(LAST_INSERT_ID(${sum}) AS SIGNED), ${KEEP_EXPIRY}`,
      [key, BigInt(by), ttlMs],
    );
    return Number(insertId);
  }

  async delete(key: string) {
    await this.run('DELETE FROM durable_values WHERE name = ?', [key]);
  }

  /** Resolves with true if this call has deleted the value. Use it to redeem a code, or to release a lock. */
  async deleteIfEqual(key: string, value: string): Promise<boolean> {
    const sql = `DELETE FROM durable_values WHERE name = ? AND value = ? AND ${IS_LIVE}`;
    return (await this.run(sql, [key, value])).affectedRows > 0;
  }

  onModuleDestroy() {
    clearInterval(this.cleanup);
  }

  private async deleteExpired() {
    // One DELETE for all rows would lock the index first, and keep deadlocking with writes, which lock the row first.
    const isExpired = 'expires_at <= UTC_TIMESTAMP(3)';
    const rows = await this.run<{ name: Buffer }[]>(`SELECT name FROM durable_values WHERE ${isExpired}`, []);
    for (const { name } of rows) await this.run(`DELETE FROM durable_values WHERE name = ? AND ${isExpired}`, [name]);
  }

  private async run<T = Result>(sql: string, values: unknown[]): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        // Given a number, MySQL would compare numerically, and 0 would match almost any text.
        const [result] = await this.pool.execute(sql, values.map(String));
        return result as T;
      } catch (error) {
        // A delete can deadlock with a write of the same key. MySQL then undoes one of them.
        if ((error as { code?: string }).code !== 'ER_LOCK_DEADLOCK' || attempt === MAX_ATTEMPTS) throw error;
      }
    }
  }
}
