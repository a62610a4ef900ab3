/** A listener counts its waits in ticks of this many ms instead of by the clock, so that a stalled process loses no time. */
export const TICK_MS = 25;
