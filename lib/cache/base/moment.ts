/** The clocks of two hosts may differ in pace by this ratio. NTP slews each by up to 0.05 %. */
export const CLOCK_DRIFT = 0.001;

let sequence = 0;

export interface Moment {
  /** On the node's clock. */
  readonly at: number;
  /** From `nextSequence()`. */
  readonly sequence: number;
}

/** Orders the loads, transactions and invalidations of this process. A clock can give several of them the same time. */
export function nextSequence(): number {
  return ++sequence;
}

export function momentOf(clock: { now(): number }): Moment {
  return { at: clock.now(), sequence: nextSequence() };
}
