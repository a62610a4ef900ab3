import type { GwyhNode } from '../../runtime/index.js';
import { type Moment, momentOf } from '../base/moment.js';

/** Reads wait until a gap is this old, ms. That covers gossip and a retransmission. Less would cost more loads. */
export const MAX_WAIT_MS = 100;

/** Invalidations that other messages have named, and that have not arrived. */
export class OpenGap {
  /** When the first and the last of those messages came. */
  readonly first: Moment;
  last: Moment;
  private readonly ended = Promise.withResolvers<void>();
  private cancelTimer: (() => void) | undefined;

  constructor(private readonly clock: GwyhNode['clock']) {
    this.first = momentOf(clock);
    this.last = this.first;
  }

  get ageMs(): number {
    return this.clock.now() - this.first.at;
  }

  grow(): void {
    this.last = momentOf(this.clock);
  }

  /** Resolves when the gap has ended, or is too old to wait for. */
  wait(): Promise<void> {
    this.cancelTimer ??= this.clock.schedule(this.first.at + MAX_WAIT_MS, this.ended.resolve);
    return this.ended.promise;
  }

  end(): void {
    this.cancelTimer?.();
    this.ended.resolve();
  }
}
