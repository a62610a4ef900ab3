import { put } from '../../../engine/index.js';
import { maskKey } from '../../../shared/index.js';
import type { DeliveryStatistics } from './statistics-types.js';

/** How long an event has waited, and for what. */
export interface Wait {
  /** Since this node got it. Undefined while it pauses before a retry. */
  readonly waitedMs: number | undefined;
  /** Its key, if an earlier event of that key has to end first. */
  readonly blockedBy?: string | undefined;
}

interface KeyBacklog {
  readonly key: string;
  waiting: number;
  oldestMs: number;
  totalMs: number;
}

/** Counts the waiting events of one recipient, for one reading. More workers would help only those in `waiting`. */
export class DeliveryBacklog {
  waiting = 0;
  waitingForKey = 0;
  retrying = 0;
  oldestMs = 0;
  private readonly keys = new Map<string, KeyBacklog>();

  add({ waitedMs, blockedBy }: Wait): void {
    if (waitedMs === undefined) this.retrying++;
    else if (blockedBy === undefined) this.waiting++;
    else this.addBlocked(blockedBy, waitedMs);
    this.oldestMs = Math.max(this.oldestMs, waitedMs ?? 0);
  }

  /** By the total wait, so that neither a fresh burst nor a single old event hides a long line. Requires a blocked event. */
  findBusiestKey(): DeliveryStatistics['busiestKey'] {
    const { key, waiting, oldestMs } = [...this.keys.values()].reduce((a, b) => (b.totalMs > a.totalMs ? b : a));
    return { key: maskKey(key), waiting, oldestMs };
  }

  private addBlocked(key: string, waitedMs: number): void {
    const line = this.keys.get(key) ?? put(this.keys, key, { key, waiting: 0, oldestMs: 0, totalMs: 0 });
    this.waitingForKey++;
    line.waiting++;
    line.oldestMs = Math.max(line.oldestMs, waitedMs);
    line.totalMs += waitedMs;
  }
}
