import { Timer } from '../../../engine/index.js';
import type { Scheduler } from '../../messaging/scheduler.js';
import type { BackpressureWarnings } from '../../warnings/backpressure-warnings.js';
import type { Topic } from '../log/topic.js';
import type { Consumer } from './consumer.js';
import { Survey } from './survey.js';

/** The longest time for which an emit waits, unless memory is short, ms. */
export const MAX_WAIT_MS = 1_000;

/** Emits do not wait for a consumer that has finished nothing for this long, ms. */
export const STUCK_MS = 5_000;

/** Waiting ends at this share of where it began. The burst that follows shows how fast the other listeners are. */
const RELEASE_SHARE = 1 / 2;

/** Callers that have waited this long at an allowed level are what keeps the backlog there, and let it drain, ms. */
const LEVEL_MS = 500;

/** Shared by the emits that wait for one consumer. */
interface Wait {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly timer: Timer;
  /** Undefined for a wait at an allowed level, which is too short to compare listeners. */
  readonly survey: Survey | undefined;
  since: number;
  /** Of the last caller. Undefined while only a carrier waits. */
  topic?: Topic;
  callers: number;
  /** Whether callers have kept coming. Loops would all have been waiting by then; HTTP routes come regardless. */
  isOverloaded: boolean;
  readonly beganAt: number;
  progressAt: number;
  /** What was pending at the start, and at the last call or timeout. */
  readonly firstPending: number;
  lastPending: number;
}

/** Decides when the promise of an emit waits, on every path. See docs/internals/protocol/flow-control.md. */
export class Pacer {
  private readonly waits = new Map<Consumer, Wait>();
  /** The last result, which the emits of a burst share. */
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
      if (wait?.topic === undefined && !this.mustWait(consumer, unsent, now)) continue;
      const pending = consumer.pending + unsent;
      if (consumer.isBlockedBy((wait?.callers ?? 0) + 1) && !consumer.isMemoryShort) {
        this.release(consumer, now);
        consumer.allow(2 * pending);
        continue;
      }
      if (wait === undefined) {
        const isLevel = consumer.raisedLimit > 0;
        if (isLevel) consumer.poll(now);
        wait = this.begin(consumer, isLevel ? undefined : (survey ??= new Survey(consumer, consumers, now)), now);
        // Polling has sent them.
        unsent = 0;
      }
      wait.topic = topic;
      wait.callers++;
      wait.isOverloaded = now - wait.beganAt >= MAX_WAIT_MS / 2;
      wait.lastPending = pending;
      (waits ??= []).push(wait);
    }
    return waits && this.join(waits);
  }

  /** A carrier holds events back for one of their consumers, for as long as `isWaiting(consumer)`. */
  hold(consumer: Consumer, all: readonly Consumer[], now: number): void {
    if (!this.waits.has(consumer)) this.begin(consumer, new Survey(consumer, all, now), now);
  }

  /** Call when a consumer's backlog has shrunk, or its state has changed. */
  update(consumer: Consumer, now: number): void {
    if (this.waits.size === 0 && consumer.raisedLimit === 0) return;
    for (const { survey } of this.waits.values()) survey?.update(consumer, now);
    const hasCaughtUp = !consumer.isBehind(RELEASE_SHARE, 0, now);
    const isAtLevel = this.waits.get(consumer)?.survey === undefined && consumer.pending <= consumer.raisedLimit;
    if (hasCaughtUp || isAtLevel || !consumer.isFollowed(now)) this.release(consumer, now);
    if (hasCaughtUp) consumer.allow(0);
  }

  release(consumer: Consumer, now: number, remainingMs?: number): void {
    const wait = this.waits.get(consumer);
    if (wait === undefined) return;
    this.waits.delete(consumer);
    this.scheduler.cancel(wait.timer);
    this.charge(consumer, wait, now, remainingMs);
    if (wait.survey === undefined && (consumer.waitedAtLimitMs += now - wait.since) >= LEVEL_MS) consumer.allow(0);
    wait.resolve();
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
    if (!consumer.isBehind(1, unsent, now) || !consumer.isFollowed(now)) return false;
    // Near the memory limit a loop would lose events, so waiting gets another try.
    if (consumer.isMemoryShort && !consumer.wasMemoryShort) consumer.raisedLimit = 0;
    return consumer.pending + unsent > consumer.raisedLimit;
  }

  private begin(consumer: Consumer, survey: Survey | undefined, since: number): Wait {
    let resolve!: () => void;
    const promise = new Promise<void>(settle => (resolve = settle));
    const timer = new Timer(now => this.timeOut(consumer, wait, now));
    const start = { firstPending: consumer.pending, lastPending: consumer.pending, beganAt: since, progressAt: since };
    const wait: Wait = { promise, resolve, timer, survey, since, callers: 0, isOverloaded: false, ...start };
    this.waits.set(consumer, wait);
    this.scheduler.at(timer, since + MAX_WAIT_MS);
    return wait;
  }

  private timeOut(consumer: Consumer, wait: Wait, now: number): void {
    if (wait.callers === 0) return this.release(consumer, now, 0);
    const { pending, isMemoryShort } = consumer;
    const hasProgressed = pending < wait.lastPending;
    const { isOverloaded, callers } = wait;
    if (hasProgressed) wait.progressAt = now;
    // Handlers may wait for each other. Near the memory limit that takes more evidence.
    const isIneffective =
      isOverloaded ||
      (!hasProgressed && (isMemoryShort ? callers > 1 && consumer.isBlockedBy(callers) : this.isHandling()));
    // A loop that emits more at a time than the consumer takes in a second would fill the memory.
    if (isMemoryShort && !isIneffective && pending >= wait.firstPending && now - wait.progressAt < STUCK_MS) {
      this.charge(consumer, wait, now, 0);
      if (!consumer.isFollowed(now)) return this.release(consumer, (wait.since = now));
      [wait.since, wait.lastPending] = [now, pending];
      return this.scheduler.at(wait.timer, now + MAX_WAIT_MS);
    }
    // Half of what the rate of this one second suggests.
    const remainingMs = hasProgressed && !isOverloaded ? (MAX_WAIT_MS * pending) / (wait.lastPending - pending) / 2 : 0;
    this.release(consumer, now, remainingMs);
    if (isIneffective) consumer.allow(2 * pending, isOverloaded);
    else if (wait.survey !== undefined) consumer.allow(pending);
  }

  private charge(consumer: Consumer, { since, survey, topic }: Wait, now: number, remainingMs?: number): void {
    if (topic !== undefined && consumer.describe !== undefined)
      this.warnings.add(since, now, () => `${topic.describe()} for ${consumer.describe!()}`);
    // A pause says nothing about its rate.
    const aloneSince = consumer.isPaused(now) ? undefined : survey?.aloneSince;
    if (!consumer.waitBudget.charge(since, aloneSince, now, remainingMs)) consumer.leaveBehind('slow');
  }
}

/** Only the first promise may reject. */
export function afterBoth(first?: Promise<void>, second?: Promise<void>): Promise<void> | undefined {
  return first === undefined || second === undefined ? (first ?? second) : first.then(() => second);
}
