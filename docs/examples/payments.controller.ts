import { Controller } from '@nestjs/common';
import { EventPattern, Payload } from '@nestjs/microservices';
import { Database } from './database'; // add .js in an ES module project

@Controller()
export class PaymentsController {
  constructor(private readonly db: Database) {}

  @EventPattern('order.created', { queue: 'billing' })
  async pay(@Payload() event: { outboxId: string; orderId: number }) {
    // Do not use getEventId() for this, because it changes each time the relay emits the row.
    await this.db.query(
      `WITH fresh AS (INSERT INTO inbox VALUES ($1) ON CONFLICT DO NOTHING RETURNING id)
       INSERT INTO payments SELECT $2 FROM fresh`,
      [event.outboxId, event.orderId],
    );
  }
}
