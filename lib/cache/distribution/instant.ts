import type { GwyhNode } from '../../runtime/index.js';
import { CLOCK_DRIFT } from '../base/moment.js';
import type { Age } from './messages.js';

/** A time on the node's clock and on `performance.now()`. */
export interface Instant {
  readonly nodeAt: number;
  readonly processAt: number;
}

export function instantOf({ clock }: GwyhNode): Instant {
  return { nodeAt: clock.now(), processAt: performance.now() };
}

/** Rounded up, so that it also holds on another host's clock. Negative if the start is later. */
export function ageOf(start: Instant, now: Instant): Age {
  return { nodeMs: roundUp(now.nodeAt - start.nodeAt), processMs: roundUp(now.processAt - start.processAt) };
}

/** A duration that is long enough on the clock of any host. */
export function roundUp(ms: number): number {
  return ms + CLOCK_DRIFT * Math.abs(ms);
}

/** The earliest time at which a lease can have begun that had this age when the question arrived. */
export function startOf(age: Age, asked: Instant): Instant {
  return { nodeAt: asked.nodeAt - age.nodeMs, processAt: asked.processAt - age.processMs };
}
