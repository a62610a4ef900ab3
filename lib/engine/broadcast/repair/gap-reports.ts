import type { EngineOptions } from '../../context/engine-options.js';
import type { GapTransition } from '../../context/transition.js';
import type { OriginStream } from '../stream/origin-stream.js';

/** Reports the gaps that need a NACK. The others are mere reordering, which is normal for gossip. */
export class GapReports {
  /** The streams with a reported gap, and how many segments each had lost before it. */
  private readonly lostBefore = new Map<OriginStream, number>();

  constructor(private readonly options: Pick<EngineOptions, 'onTransition'>) {}

  open(stream: OriginStream): void {
    if (this.lostBefore.has(stream)) return;
    this.lostBefore.set(stream, stream.window.lost);
    this.report(stream, 'open');
  }

  /** Call when nothing is missing any more, or the stream ends. */
  close(stream: OriginStream): void {
    const lost = this.lostBefore.size > 0 ? this.lostBefore.get(stream) : undefined;
    if (lost === undefined) return;
    this.lostBefore.delete(stream);
    if (stream.window.hasGap || stream.window.lost > lost) this.report(stream, 'given_up', 'lost');
    else this.report(stream, 'closed');
  }

  private report({ id }: OriginStream, state: GapTransition['state'], reason?: 'lost'): void {
    this.options.onTransition?.({ subject: 'gap', member: id, state, delivery: 'gossip', reason });
  }
}
