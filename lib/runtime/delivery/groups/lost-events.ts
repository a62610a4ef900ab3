import { Timer } from '../../../engine/index.js';
import { describeValue } from '../../base/errors.js';
import type { GwyhLogger } from '../../logging/logger.js';
import type { Meters } from '../../statistics/meters.js';
import type { Scheduler } from '../../messaging/scheduler.js';

const LOG_INTERVAL_MS = 10_000;

/** Lines per interval. Further groups are only counted. */
const MAX_LINES = 32;

const REASONS = {
  memberLost: 'may not have run: the chosen member died, left or became unreachable before it confirmed them.',
  noMember:
    'did not run: the group has no member left that takes them. Start one. If the group was removed, this warning ends by itself.',
  full: 'did not run: too many are unfinished. Await emit(), check the group\'s handlers, or raise "maxSendQueueBytes".',
  dropped: 'did not run: the chosen member dropped them. See its log, and compare "maxMessageBytes".',
  unknown:
    'did not run: they were discarded before this node could reach the group. Await ready() before emitting, and check its members.',
  closed:
    'may not have run: this node closed before a member confirmed them. Start a member, or raise "closeTimeoutMs".',
} as const;

export type LossReason = keyof typeof REASONS;

/** Counts this node's events that may not have run in a group, and logs them at most every 10 s. */
export class LostEvents {
  count = 0;
  private readonly unlogged = new Map<string, { group: string; reason: LossReason; pattern: string; count: number }>();
  private quietUntil = -Infinity;
  private readonly timer = new Timer(() => this.flush());

  constructor(
    private readonly logger: GwyhLogger,
    private readonly scheduler: Scheduler,
    private readonly meters: Meters,
  ) {}

  add(group: string, pattern: string, reason: LossReason, count = 1): void {
    this.count += count;
    this.meters.emitted(pattern).errors += count;
    const key = `${reason} ${group}`;
    const entry = this.unlogged.get(key);
    if (entry !== undefined) entry.count += count;
    else if (this.unlogged.size < MAX_LINES) this.unlogged.set(key, { group, reason, pattern, count });
    if (!this.timer.isSet) this.scheduler.at(this.timer, Math.max(this.scheduler.now(), this.quietUntil));
  }

  flush(): void {
    const entries = [...this.unlogged.values()];
    this.unlogged.clear();
    this.quietUntil = this.scheduler.now() + LOG_INTERVAL_MS;
    for (const { group, reason, pattern, count } of entries) {
      const events =
        count === 1 ? `1 event (${describeValue(pattern)})` : `${count} events (first ${describeValue(pattern)})`;
      this.logger.warn(`Queue group ${describeValue(group)}: ${events} ${REASONS[reason]}`);
    }
  }
}
