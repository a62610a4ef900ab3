/**
 * A loader that runs beside another replica's. If it loses, its caller goes on without it, and its connection may serve
 * another request. What it loads from then on is therefore for itself only.
 */
export class Race {
  state: 'open' | 'won' | 'lost' = 'open';
  /** The key under which its own loads are held weakly. Timers can keep the race for good, but must not keep those. */
  owner: object | undefined;
  runningLoaders = 0;
}

/** A loader can throw while its other branches still run, as in `Promise.all()`. They get this long to end, ms. */
const BRANCHES_MS = 60_000;

/** One call of a loader that races, or of a nested one, which may use the same connection and may end later. */
export class RacingLoader {
  /** Until when code that it has started counts as part of it, on the node's clock. */
  runsUntil = Infinity;

  constructor(readonly race: Race) {
    race.runningLoaders++;
    race.owner ??= {};
  }

  end(how: 'returned' | 'threw', now: number): void {
    this.runsUntil = how === 'returned' ? -Infinity : now + BRANCHES_MS;
    this.race.runningLoaders--;
    if (this.race.runningLoaders === 0) this.race.owner = undefined;
  }
}
