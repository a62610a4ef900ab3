import type { Scheduler } from '../../messaging/scheduler.js';
import type { BackpressureWarnings } from '../../monitoring/warnings/backpressure-warnings.js';
import type { Topic } from '../log/topic.js';
import { type Consumer, NO_PROGRESS_MS } from './consumer.js';
import { Survey } from './survey.js';
import { MAX_WAIT_MS, Wait, type WaitState } from './wait.js';

/** A wait ends when the backlog is down to this share of its limit. The burst that follows lets listeners be compared. */
const RELEASE_SHARE = 1 / 2;

/** After emits have waited this long at a raised limit, the normal limit applies again, ms. */
const RAISED_LIMIT_MS = 500;

/**
 * What the timeout of a wait shows.
 *
 * - `ineffective`: waiting does not shrink the backlog. The limit is raised to twice the backlog.
 * - `memoryShort`: to let the emits go on would lose events. The wait is extended.
 * - `slow`: the consumer needs longer than emits may wait. The limit is raised to the backlog.
 */
type Verdict = 'ineffective' | 'memoryShort' | 'slow';

/**
 * Decides when the promise of an emit waits: while one of the event's consumers is behind, still sets the pace, and has more
 * pending than its raised limit. `WaitState` says when a wait ends. See docs/internals/protocol/flow-control.md.
 */
export class Pacer {
  private readonly waits = new Map<Consumer, Wait>();
  /** The last result of `check()`, which the emits of a burst share. */
  private joined: { readonly waits: readonly Wait[]; readonly promise: Promise<void> } | undefined;

  /** @param isHandling whether this node's handlers are busy, and so may be the callers. */
  constructor(
    private readonly scheduler: Scheduler,
    private readonly warnings: Pick<BackpressureWarnings, 'add'>,
    private readonly isHandling: () => boolean,
  ) {}

  isWaiting(consumer: Consumer): boolean {
    return this.waits.has(consumer);
  }

  /**
   * Returns a promise if the emit should wait.
   * @param unsent events that are not in the consumers' backlogs yet.
   */
  check(topic: Topic, consumers: readonly Consumer[], unsent: number, now: number): Promise<void> | undefined {
    let waits: Wait[] | undefined;
    let survey: Survey | undefined;
    for (const consumer of consumers) {
      let wait = this.waits.get(consumer);
      const callers = wait?.callers ?? 0;
      if (callers === 0 && !this.mustWait(consumer, unsent, now)) continue;
      const pending = consumer.pending + unsent;
      if (consumer.isBlockedBy(callers + 1) && !consumer.isMemoryShort) {
        // With this caller, every handler that could make room would be waiting.
        this.release(consumer, now);
        consumer.raiseLimit(2 * pending);
        continue;
      }
      if (wait === undefined) {
        if (consumer.raisedLimit > 0) {
          consumer.poll(now);
          wait = this.begin('capping', consumer, undefined, now);
        } else {
          survey ??= new Survey(consumer, consumers, now);
          wait = this.begin('draining', consumer, survey, now);
        }
        // Both have polled, which moves the unsent events into the backlogs.
        unsent = 0;
      }
      wait.addCaller(topic, pending, now);
      waits ??= [];
      waits.push(wait);
    }
    return waits && this.join(waits);
  }

  /** Begins a wait without an emit. Gossip stays in the send queue for as long as `isWaiting(consumer)`. */
  hold(consumer: Consumer, all: readonly Consumer[], now: number): void {
    if (!this.waits.has(consumer)) this.begin('holding', consumer, new Survey(consumer, all, now), now);
  }

  /** Call when a consumer's backlog has shrunk, or its state has changed. */
  update(consumer: Consumer, now: number): void {
    if (this.waits.size === 0 && consumer.raisedLimit === 0) return;
    for (const { survey } of this.waits.values()) survey?.update(consumer, now);
    const hasCaughtUp = !consumer.isBehind(RELEASE_SHARE, 0, now);
    const state = this.waits.get(consumer)?.state;
    const mustDrain = state === 'holding' || state === 'draining';
    const isWithinLimit = !mustDrain && consumer.pending <= consumer.raisedLimit;
    if (hasCaughtUp || isWithinLimit || !consumer.setsPace(now)) this.release(consumer, now);
    if (hasCaughtUp) consumer.resetLimit();
  }

  /** Ends the wait for the consumer, if there is one. @param remainingMs as in `WaitBudget.charge()`. */
  release(consumer: Consumer, now: number, remainingMs?: number): void {
    const wait = this.waits.get(consumer);
    if (wait === undefined) return;
    this.waits.delete(consumer);
    this.scheduler.cancel(wait.timer);
    this.charge(wait, now, remainingMs);
    if (wait.state === 'capping') {
      consumer.waitedAtLimitMs += now - wait.chargedUntil;
      if (consumer.waitedAtLimitMs >= RAISED_LIMIT_MS) consumer.resetLimit();
    }
    wait.end();
  }

  releaseAll(now: number): void {
    for (const consumer of this.waits.keys()) this.release(consumer, now);
  }

  private join(waits: readonly Wait[]): Promise<void> {
    const { joined } = this;
    if (joined?.waits.length === waits.length && joined.waits.every((each, i) => each === waits[i]))
      return joined.promise;
    this.joined = { waits, promise: Promise.all(waits.map(({ promise }) => promise)).then(() => undefined) };
    return this.joined.promise;
  }

  private mustWait(consumer: Consumer, unsent: number, now: number): boolean {
    if (!consumer.isBehind(1, unsent, now) || !consumer.setsPace(now)) return false;
    // A limit that was raised while memory was plentiful no longer applies, or a loop of emits would lose events.
    if (consumer.isMemoryShort && !consumer.wasMemoryShort) consumer.raisedLimit = 0;
    return consumer.pending + unsent > consumer.raisedLimit;
  }

  private begin(state: WaitState, consumer: Consumer, survey: Survey | undefined, now: number): Wait {
    const wait = new Wait(state, consumer, survey, now, this.timeOut);
    this.waits.set(consumer, wait);
    this.scheduler.at(wait.timer, now + MAX_WAIT_MS);
    return wait;
  }

  private readonly timeOut = (wait: Wait, now: number): void => {
    const { consumer, state, isOverloaded } = wait;
    if (state === 'holding') return this.release(consumer, now, 0);
    const { pending } = consumer;
    const finished = wait.lastPending - pending;
    const hasProgressed = finished > 0;
    if (hasProgressed) wait.progressAt = now;
    const verdict = this.judge(wait, hasProgressed, now);
    if (verdict === 'memoryShort') return this.extend(wait, pending, now);
    // The rate of a single second is uncertain, so only half of the time that it suggests counts.
    const remainingMs = hasProgressed && !isOverloaded ? (MAX_WAIT_MS * pending) / finished / 2 : 0;
    this.release(consumer, now, remainingMs);
    if (verdict === 'ineffective') consumer.raiseLimit(2 * pending, isOverloaded);
    else if (state === 'draining') consumer.raiseLimit(pending);
  };

  private judge(wait: Wait, hasProgressed: boolean, now: number): Verdict {
    if (wait.isOverloaded || (!hasProgressed && this.mayBeDeadlocked(wait))) return 'ineffective';
    // Such a loop emits more between two waits than the consumer finishes during one.
    const isGrowing = wait.consumer.pending >= wait.firstPending;
    const isStuck = now - wait.progressAt >= NO_PROGRESS_MS;
    return wait.consumer.isMemoryShort && isGrowing && !isStuck ? 'memoryShort' : 'slow';
  }

  /**
   * Handlers that emit may wait for each other. While memory is short a wrong guess loses events, so it takes more
   * evidence.
   */
  private mayBeDeadlocked({ consumer, callers }: Wait): boolean {
    return consumer.isMemoryShort ? callers > 1 && consumer.isBlockedBy(callers) : this.isHandling();
  }

  private extend(wait: Wait, pending: number, now: number): void {
    this.charge(wait, now, 0);
    wait.chargedUntil = now;
    wait.lastPending = pending;
    if (wait.consumer.setsPace(now)) this.scheduler.at(wait.timer, now + MAX_WAIT_MS);
    else this.release(wait.consumer, now);
  }

  /** Logs the time waited, and leaves the consumer behind if that has used up its wait budget. */
  private charge({ consumer, chargedUntil, survey, topic }: Wait, now: number, remainingMs?: number): void {
    if (topic !== undefined && consumer.describe !== undefined)
      this.warnings.add(chargedUntil, now, () => `${topic.describe()} for ${consumer.describe!()}`);
    // A pause says nothing about the consumer's rate.
    const aloneSince = consumer.isPaused(now) ? undefined : survey?.aloneSince;
    const isWithinBudget = consumer.waitBudget.charge(chargedUntil, aloneSince, now, remainingMs);
    if (!isWithinBudget) consumer.leaveBehind('slow');
  }
}

/** Only the first promise may reject. */
export function afterBoth(first?: Promise<void>, second?: Promise<void>): Promise<void> | undefined {
  return first === undefined || second === undefined ? (first ?? second) : first.then(() => second);
}
