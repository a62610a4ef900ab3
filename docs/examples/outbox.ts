import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, Logger } from '@nestjs/common';
import { GwyhClientProxy, GwyhRecordBuilder } from 'nestjs-gwyh';
import { lastValueFrom } from 'rxjs';
import { Database } from './database'; // add .js in an ES module project

const MAX_ATTEMPTS = 20;
const MAX_OPEN_PER_PATTERN = 200;

type Row = { id: string; key: string | null; pattern: string; data: object };

@Injectable()
export class Orders {
  constructor(private readonly db: Database) {}

  async create(orderId: number) {
    // A single statement is a single transaction. Selecting from "created" ensures that the order is inserted before the outbox row.
    await this.db.query(
      `WITH created AS (INSERT INTO orders VALUES ($1) RETURNING id)
       INSERT INTO outbox (key, pattern, data) SELECT id, 'order.created', $2 FROM created`,
      [orderId, { orderId }],
    );
  }
}

/**
 * Claims each due row by moving its due_at to the time of the next retry. Other relays then skip the row, and if this one
 * crashes, the row becomes due again by itself.
 */
@Injectable()
export class OutboxRelay {
  private readonly logger = new Logger(OutboxRelay.name);
  private readonly open = new Map<Promise<void>, Row>();
  private isStopped = false;
  private running?: Promise<void>;

  constructor(
    private readonly db: Database,
    private readonly client: GwyhClientProxy,
  ) {}

  onApplicationBootstrap() {
    this.running ??= this.run();
  }

  async onModuleDestroy() {
    this.isStopped = true;
    await this.running;
  }

  private async run() {
    while (!this.isStopped) {
      const rows = await this.claim().catch(error => void this.logger.error(error));
      // Do not await each row, so that a slow row delays only the rows with the same key.
      for (const row of rows ?? []) {
        const relaying = this.relay(row).catch(error => this.logger.error(error));
        this.open.set(relaying, row);
        void relaying.then(() => this.open.delete(relaying));
      }
      if (!rows?.length) await sleep(100);
    }
    await Promise.all(this.open.keys());
  }

  private async claim() {
    const counts = new Map<string, number>();
    for (const { pattern } of this.open.values()) counts.set(pattern, (counts.get(pattern) ?? 0) + 1);
    const busy = Object.fromEntries([...counts].filter(([, count]) => count >= MAX_OPEN_PER_PATTERN));
    // Schedule each row's retry in advance. Keep the first delay (10 s) above timeoutMs, so that a row in flight is not claimed again.
    const { rows } = await this.db.query<Row>(
      `UPDATE outbox SET attempts = attempts + 1,
         due_at = now() + least(10 * 2 ^ attempts, 3600) * (1 + random() / 4) * interval '1 second'
       WHERE id = ANY (ARRAY(
         SELECT id FROM outbox_patterns, LATERAL (
           SELECT id FROM outbox o WHERE pattern = name AND due_at <= now() AND NOT is_dead
             AND (key IS NULL OR position = (SELECT min(position) FROM outbox WHERE key = o.key AND NOT is_dead))
           ORDER BY due_at LIMIT 100 FOR UPDATE SKIP LOCKED) due
         WHERE NOT $1::jsonb ? name))
       RETURNING id, key, pattern, data`,
      [busy],
    );
    return rows;
  }

  private async relay({ id, key, pattern, data }: Row) {
    const billing = this.client.forService('billing', { confirm: true, timeoutMs: 8_000 });
    try {
      const record = new GwyhRecordBuilder({ ...data, outboxId: id });
      if (key !== null) record.setKey(key);
      await lastValueFrom(billing.emit(pattern, record.build()));
    } catch (error) {
      const sql = 'UPDATE outbox SET last_error = $2, is_dead = attempts >= $3 WHERE id = $1';
      await this.db.query(sql, [id, String(error), MAX_ATTEMPTS]);
      return;
    }
    await this.db.query('DELETE FROM outbox WHERE id = $1', [id]);
  }
}
