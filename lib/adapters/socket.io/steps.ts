import type { GwyhNode } from '../../index.js';

/** Work that pauses at each `yield`. */
export type Steps<Result = void> = Iterator<void, Result>;

/** Takes the first step at once, and each further one in a later turn of the event loop. */
export function takeInTurns(clock: GwyhNode['clock'], steps: Steps): void {
  if (!steps.next().done) clock.schedule(clock.now() + 1, () => takeInTurns(clock, steps));
}

export function finish<Result>(steps: Steps<Result>): Result {
  let step = steps.next();
  while (!step.done) step = steps.next();
  return step.value;
}

export function inChunks<Item>(items: readonly Item[], size: number): Item[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, i) => items.slice(i * size, (i + 1) * size));
}
