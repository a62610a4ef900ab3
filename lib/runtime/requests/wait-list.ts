import { Timer } from '../../engine/index.js';
import type { Scheduler } from '../messaging/scheduler.js';

/** Interval at which `readPhase` is polled while anything waits, ms. */
const PHASE_POLL_MS = 25;

export interface Waiter {
  /** Either leaves the list, or returns when to try again even if nothing changes, which may be Infinity. */
  retry(now: number): number | undefined;
}

interface Queue {
  readonly waiters: Set<Waiter>;
  readonly timer: Timer;
}

/** Calls that have no target yet. Those of one queue wait for the same thing, so only the oldest of them is retried. */
export class WaitList {
  private readonly queues = new Map<string, Queue>();
  private phase: unknown;
  private readonly phaseTimer = new Timer(now => this.pollPhase(now));
  private readonly wakeTimer = new Timer(now => {
    // A listener may add queues, which must not keep this loop going.
    for (const queue of Array.from(this.queues.values())) this.retry(queue, now);
  });

  /** @param readPhase reads state that changes without an event. A change wakes the list. */
  constructor(
    private readonly scheduler: Scheduler,
    private readonly readPhase: (now: number) => unknown,
  ) {}

  count(queueId: string): number {
    return this.queues.get(queueId)?.waiters.size ?? 0;
  }

  /** @param checkedAt the time at which the caller found that it must wait. The phase may have changed since. */
  add(queueId: string, waiter: Waiter, retryAt: number, checkedAt: number): void {
    const { scheduler } = this;
    if (this.queues.size === 0) this.phase = this.readPhase(checkedAt);
    const create = (): Queue => ({ waiters: new Set(), timer: new Timer(at => this.retry(queue, at)) });
    const queue = this.queues.getOrInsertComputed(queueId, create);
    queue.waiters.add(waiter);
    if (retryAt < Infinity) scheduler.at(queue.timer, retryAt);
    scheduler.after(this.phaseTimer, PHASE_POLL_MS);
  }

  delete(queueId: string, waiter: Waiter): void {
    const queue = this.queues.get(queueId);
    if (!queue?.waiters.delete(waiter) || queue.waiters.size > 0) return;
    this.scheduler.cancel(queue.timer);
    this.queues.delete(queueId);
  }

  /** Retries soon. Must be called when anything changes that a call may wait for. */
  wake(): void {
    if (this.queues.size > 0) this.scheduler.after(this.wakeTimer, 0);
  }

  private retry({ waiters, timer }: Queue, now: number): void {
    // A listener may add calls, which must not keep this loop going.
    let remaining = waiters.size;
    for (const waiter of waiters) {
      const retryAt = remaining > 0 ? waiter.retry(now) : now;
      remaining--;
      if (retryAt === undefined) continue;
      if (retryAt < Infinity) this.scheduler.at(timer, retryAt);
      return;
    }
  }

  private pollPhase(now: number): void {
    if (this.queues.size === 0) return;
    const phase = this.readPhase(now);
    if (phase !== this.phase) this.wake();
    this.phase = phase;
    this.scheduler.after(this.phaseTimer, PHASE_POLL_MS);
  }
}
