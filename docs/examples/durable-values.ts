// CREATE TABLE durable_values (name text PRIMARY KEY, value text NOT NULL, expires_at timestamptz NOT NULL);
// CREATE INDEX ON durable_values (expires_at);
import { Injectable, Logger } from '@nestjs/common';
import { Database } from './database'; // add .js in an ES module project

const FOREVER_MS = 100 * 365 * 86_400_000;
const UPSERT = `INSERT INTO durable_values AS stored VALUES ($1, $2, now() + $3::float8 * interval '1 millisecond')
  ON CONFLICT (name) DO UPDATE SET`;

/** Redis's strings in a table. Each method is one atomic statement, and values expire by the database's clock. */
@Injectable()
export class DurableValues {
  private readonly cleanup = setInterval(
    () => this.deleteExpired().catch(error => Logger.error(error)),
    60_000,
  ).unref();

  constructor(private readonly db: Database) {}

  async get(key: string): Promise<string | null> {
    const [row] = await this.run('SELECT value FROM durable_values WHERE name = $1 AND expires_at > now()', [key]);
    return row?.value ?? null;
  }

  async set(key: string, value: string, ttlMs = FOREVER_MS) {
    await this.run(`${UPSERT} value = $2, expires_at = excluded.expires_at`, [key, value, ttlMs]);
  }

  /** Resolves with true if this call has stored the value, like SET NX. */
  async setIfAbsent(key: string, value: string, ttlMs = FOREVER_MS): Promise<boolean> {
    const sql = `${UPSERT} value = $2, expires_at = excluded.expires_at WHERE stored.expires_at <= now() RETURNING value`;
    return (await this.run(sql, [key, value, ttlMs])).length > 0;
  }

  /** Resolves with the new count, like INCRBY. Only the call that starts a count sets its expiry. */
  async increment(key: string, by = 1, ttlMs = FOREVER_MS): Promise<number> {
    const [row] = await this.run(
      `${UPSERT}
         value = CASE WHEN stored.expires_at > now() THEN stored.value::bigint ELSE 0 END + excluded.value::bigint,
         expires_at = CASE WHEN stored.expires_at > now() THEN stored.expires_at ELSE excluded.expires_at END
       RETURNING value`,
      [key, BigInt(by).toString(), ttlMs],
    );
    return Number(row.value);
  }

  async delete(key: string) {
    await this.run('DELETE FROM durable_values WHERE name = $1', [key]);
  }

  /** Resolves with true if this call has deleted the value. Use it to redeem a code, or to release a lock. */
  async deleteIfEqual(key: string, value: string): Promise<boolean> {
    const sql = 'DELETE FROM durable_values WHERE name = $1 AND value = $2 AND expires_at > now() RETURNING value';
    return (await this.run(sql, [key, value])).length > 0;
  }

  onModuleDestroy() {
    clearInterval(this.cleanup);
  }

  private deleteExpired() {
    // Replicas that waited for each other's rows could deadlock.
    const expired = 'SELECT name FROM durable_values WHERE expires_at <= now() FOR UPDATE SKIP LOCKED';
    return this.run(`DELETE FROM durable_values WHERE name IN (${expired})`, []);
  }

  private async run(sql: string, values: unknown[]) {
    return (await this.db.query<{ value: string }>(sql, values)).rows;
  }
}
