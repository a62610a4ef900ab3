import type { HandlerEnding } from '../../shared/index.js';
import type { InvalidateSettings } from '../base/cache-options.js';
import { asFollowed, type Invalidation } from '../base/invalidation.js';
import type { BusClient } from '../bus/bus-client.js';
import { FIRST_RECHECK_MS } from '../entries/rechecks.js';
import { Repeats, sendRepeats } from './repeats.js';

/** Further invalidations of one handler are left to the rechecks. */
const MAX_REPEATS = 10_000;

/**
 * What one call of a handler has invalidated on a node, outside followed transactions. The call may be in a transaction
 * that the cache does not see. Its commit is I/O, so a call that ends without any further wait had none open.
 */
export class HandlerChanges {
  private readonly repeats = new Repeats();
  /** What the call has waited for since its first invalidation, or since the last repeat. */
  private wait: 'nothing' | 'own-sends' | 'other-io' = 'nothing';
  private sendsInFlight = 0;
  private hasFailedSend = false;
  private hasEnded = false;
  private changedAt = -Infinity;
  /** The end of a slow call may come long after its commit, or never, so the other instances must not rely on it. */
  private isSlow = false;
  private readonly slowTimer = setTimeout(() => this.becomeSlow(), FIRST_RECHECK_MS);

  /** @param outer those of the handler that has started this one. */
  constructor(
    private readonly client: BusClient,
    private readonly commitLagMs: number,
    private outer: HandlerChanges | undefined,
  ) {
    // Some fake timers are numbers.
    this.slowTimer.unref?.();
  }

  get isPastCommitLag(): boolean {
    return performance.now() >= this.changedAt + this.commitLagMs;
  }

  /** Stands for the time in which the call's readers may share a load. Undefined after the end. */
  get attempt(): object | undefined {
    return this.hasEnded ? undefined : this;
  }

  covers(id: string, tags: readonly string[]): boolean {
    return this.repeats.covers(id, tags) || this.outer?.covers(id, tags) === true;
  }

  async invalidate(invalidation: Invalidation, settings: InvalidateSettings): Promise<void> {
    if (this.hasEnded || this.repeats.size >= MAX_REPEATS) return this.client.invalidate(invalidation, settings);
    this.repeats.add(invalidation, settings);
    this.changedAt = performance.now();
    if (this.hasWaited) this.wait = 'other-io';
    this.sendsInFlight++;
    this.watchForWait();
    try {
      await this.send(invalidation, settings);
    } catch (error) {
      this.hasFailedSend = true;
      throw error;
    } finally {
      this.sendsInFlight--;
      this.watchForWait();
    }
  }

  beforeReply(): Promise<void> | undefined {
    const repeating = this.repeatAfterWait({ isFollowed: !this.isSlow });
    this.wait = 'nothing';
    this.watchForWait();
    return repeating;
  }

  end(ending: HandlerEnding): Promise<void> | undefined {
    clearTimeout(this.slowTimer);
    const repeating = this.repeatAfterWait({ isFollowed: ending === 'completed' });
    this.repeats.clear();
    this.hasEnded = true;
    this.outer = undefined;
    return repeating;
  }

  /** If a send is still in flight when the call goes on, the call has in fact waited for something else. */
  private get hasWaited(): boolean {
    return this.wait === 'other-io' || (this.wait === 'own-sends' && this.sendsInFlight > 0);
  }

  private send(invalidation: Invalidation, settings: InvalidateSettings): Promise<void> {
    if (this.outer !== undefined) return this.outer.invalidate(invalidation, settings);
    return this.client.invalidate(this.isSlow ? invalidation : asFollowed(invalidation), settings);
  }

  /** A tick that a promise callback schedules runs once no promise can continue. A call that is still running then waits. */
  private watchForWait(): void {
    void Promise.resolve().then(() => process.nextTick(() => this.noteWait()));
  }

  private noteWait(): void {
    if (this.sendsInFlight === 0) this.wait = 'other-io';
    else if (this.wait === 'nothing') this.wait = 'own-sends';
  }

  private repeatAfterWait({ isFollowed }: { isFollowed: boolean }): Promise<void> | undefined {
    if (!this.hasWaited) return undefined;
    // The call has not awaited its first confirmation, or knows that it has failed.
    const skipsConfirm = this.hasFailedSend || this.sendsInFlight > 0;
    return sendRepeats(this.repeats.list(), (invalidation, settings) =>
      this.client.invalidate(isFollowed ? asFollowed(invalidation) : invalidation, skipsConfirm ? {} : settings),
    ).catch((error: unknown) => this.warnOfUnconfirmed(error));
  }

  private becomeSlow(): void {
    this.isSlow = true;
    void sendRepeats(this.repeats.list(), invalidation => this.client.invalidate(invalidation).catch(() => undefined));
  }

  private warnOfUnconfirmed(error: unknown): void {
    this.client.warn(
      'GWYH_CACHE_INVALIDATION_FAILED',
      'The cache sent an invalidation again when its handler ended, and not all instances confirmed it. To receive ' +
        `this failure as an error, invalidate after the commit or within cache.transaction(). ${String(error)}`,
      'unconfirmed',
    );
  }
}
