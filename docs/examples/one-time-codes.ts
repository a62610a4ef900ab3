import { randomInt } from 'node:crypto';
import { Injectable } from '@nestjs/common';
import { DurableValues } from './durable-values'; // add .js in an ES module project

const TTL_MS = 10 * 60_000;
const MAX_ATTEMPTS = 5;

@Injectable()
export class OneTimeCodes {
  constructor(private readonly values: DurableValues) {}

  /** Returns a code that is valid for ten minutes. It replaces the subject's earlier code, but restores no attempt. */
  async issue(subject: string): Promise<string> {
    const code = String(randomInt(100_000, 1_000_000));
    await this.values.set(`code:${subject}`, code, TTL_MS);
    return code;
  }

  /** Accepts a code once. A subject has five attempts within ten minutes, and after them the right code fails too. */
  async redeem(subject: string, code: string): Promise<boolean> {
    // Count first, so that concurrent guesses cannot pass the limit.
    if ((await this.values.increment(`attempts:${subject}`, 1, TTL_MS)) > MAX_ATTEMPTS) return false;
    const isRight = await this.values.deleteIfEqual(`code:${subject}`, code);
    if (isRight) await this.values.delete(`attempts:${subject}`);
    return isRight;
  }
}
