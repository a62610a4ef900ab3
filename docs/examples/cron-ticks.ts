// CREATE TABLE cron_ticks (job text PRIMARY KEY, tick timestamptz NOT NULL);
import { Injectable } from '@nestjs/common';
import { Database } from './database'; // add .js in an ES module project

@Injectable()
export class CronTicks {
  constructor(private readonly db: Database) {}

  /** Resolves with true for the first replica that asks in each period. Periods begin at multiples of `periodMs`, in UTC. */
  async claim(job: string, periodMs: number): Promise<boolean> {
    // The scheduler fires by this machine's clock, so the same clock names the tick.
    const tick = new Date(Math.floor(Date.now() / periodMs) * periodMs);
    const { rows } = await this.db.query(
      `INSERT INTO cron_ticks VALUES ($1, $2)
       ON CONFLICT (job) DO UPDATE SET tick = $2 WHERE cron_ticks.tick < $2
       RETURNING job`,
      [job, tick],
    );
    return rows.length > 0;
  }
}
