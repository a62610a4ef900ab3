import { setTimeout as delay } from 'node:timers/promises';
import { Controller } from '@nestjs/common';
import { EventPattern } from '@nestjs/microservices';
import { query } from './database.js';

/** Long enough that a worker has unfinished jobs when it is stopped. */
const JOB_MS = 1_000;

@Controller()
export class BillingController {
  @EventPattern('invoice.due', { queue: 'billing', attempts: 3 })
  async charge(id: string) {
    await delay(JOB_MS);
    await query('insert', 'jobs', id);
  }
}
