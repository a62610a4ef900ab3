// CREATE TABLE one_time_codes (subject text PRIMARY KEY, code text NOT NULL, attempts_left int NOT NULL, expires_at timestamptz NOT NULL);
// CREATE INDEX ON one_time_codes (expires_at);
import { randomInt } from 'node:crypto';
import { Injectable } from '@nestjs/common';
import { Database } from './database'; // add .js in an ES module project

@Injectable()
export class OneTimeCodes {
  constructor(private readonly db: Database) {}

  /** Returns a code that is valid for five attempts within ten minutes. It replaces the subject's earlier code. */
  async issue(subject: string): Promise<string> {
    const code = String(randomInt(100_000, 1_000_000));
    await this.db.query('DELETE FROM one_time_codes WHERE expires_at < now()');
    await this.db.query(
      `INSERT INTO one_time_codes VALUES ($1, $2, 5, now() + interval '10 minutes')
       ON CONFLICT (subject) DO UPDATE SET code = $2, attempts_left = 5, expires_at = excluded.expires_at`,
      [subject, code],
    );
    return code;
  }

  /** One statement checks the code and uses it up, so only one of several concurrent calls succeeds. */
  async redeem(subject: string, code: string): Promise<boolean> {
    const { rows } = await this.db.query<{ matches: boolean }>(
      `UPDATE one_time_codes SET attempts_left = CASE WHEN code = $2 THEN 0 ELSE attempts_left - 1 END
       WHERE subject = $1 AND attempts_left > 0 AND expires_at > now()
       RETURNING code = $2 AS matches`,
      [subject, code],
    );
    return rows[0]?.matches ?? false;
  }
}
