// CREATE TABLE revoked_tokens (id text PRIMARY KEY, expires_at timestamptz NOT NULL);
// CREATE INDEX ON revoked_tokens (expires_at);
import { Injectable } from '@nestjs/common';
import { GwyhCache } from 'nestjs-gwyh/cache';
import { Database } from './database'; // add .js in an ES module project

@Injectable()
export class RevokedTokens {
  constructor(
    private readonly db: Database,
    private readonly cache: GwyhCache,
  ) {}

  has(id: string): Promise<boolean> {
    return this.cache.wrap(`revoked:${id}`, async () => {
      const { rows } = await this.db.query('SELECT FROM revoked_tokens WHERE id = $1', [id]);
      // Not null: any write method that fails can drop the cached nulls.
      return rows.length > 0;
    });
  }

  /** Resolves when every live instance refuses the token. It is safe to call again after an error. */
  async add(id: string, tokenExpiresAt: Date) {
    await this.db.query('DELETE FROM revoked_tokens WHERE expires_at < now()');
    await this.db.query('INSERT INTO revoked_tokens VALUES ($1, $2) ON CONFLICT DO NOTHING', [id, tokenExpiresAt]);
    await this.cache.invalidate(`revoked:${id}`, { confirm: true });
  }
}
