import { type Clock, Coalescer, mergeCounts } from '../../../shared/index.js';

const LOG_INTERVAL_MS = 10_000;

/** Logs losses at most every 10 s. Those with the same key share a line, and their counts are added up. */
export class LossLog<Line extends { count: number }> extends Coalescer<Map<string, Line>> {
  constructor(clock: Clock, log: (line: Line) => void, maxLines?: number) {
    super(clock, {
      collectMs: 0,
      intervalMs: LOG_INTERVAL_MS,
      merge: (pending, next) => mergeCounts(pending, next, maxLines),
      emit: lines => lines.forEach(log),
    });
  }
}
