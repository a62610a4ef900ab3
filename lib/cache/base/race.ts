/**
 * A loader that runs beside another replica's. If it loses, its caller goes on without it, and its connection may serve
 * another request. What it loads from then on is therefore for itself only.
 */
export class Race {
  state: 'open' | 'won' | 'lost' = 'open';
  /** The key under which its own loads are held weakly. Timers can keep the race for good, but must not keep those. */
  owner: object | undefined;
  private runningLoaders = 0;

  loaderStarted(): void {
    this.runningLoaders++;
    this.owner ??= {};
  }

  loaderEnded(): void {
    this.runningLoaders--;
    if (this.runningLoaders === 0) this.owner = undefined;
  }
}

/** One call of a loader that races, or of a nested one, which may use the same connection and may end later. */
export class RacingLoader {
  isRunning = true;

  constructor(readonly race: Race) {
    race.loaderStarted();
  }

  end(): void {
    this.isRunning = false;
    this.race.loaderEnded();
  }
}
