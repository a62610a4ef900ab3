import { type EmitWait, type EmitWaits, MAX_WAIT_MS } from '../../pump/emit-waits.js';

/** What a route is short of: room at the chosen member, or the emitter's memory. */
export type Shortage = 'window' | 'memory';

/**
 * Delays the emits of one route while its group is behind. Only a caller that awaits each emit in turn is slowed by that.
 * A wait that holds up others doubles the backlog that is allowed, so they wait once per doubling.
 */
export class GroupBackpressure {
  /** The backlog in bytes up to which emits do not wait. */
  private readonly allowed = { window: 0, memory: 0 };
  private wait: EmitWait | undefined;
  private callers = 0;
  private lastCallAt = 0;

  /** @param running counts this node's running handlers of one group, or of all. */
  constructor(
    private readonly route: { readonly group: string; readonly bytes: number; readonly progressAt: number },
    private readonly waits: EmitWaits,
    private readonly running: (group?: string) => number,
  ) {}

  get isWaiting(): boolean {
    return this.wait !== undefined;
  }

  /** Ends the wait and returns true if there is room. */
  review(shortage: Shortage | undefined): boolean {
    if (shortage === undefined) this.allowed.window = this.allowed.memory = 0;
    else if (this.route.bytes > this.allowed[shortage]) return false;
    this.wait?.release();
    return true;
  }

  /** For an emit that `review()` has found no room for. */
  delay(shortage: Shortage, describe: () => string, now: number): Promise<void> | undefined {
    this.callers++;
    this.lastCallAt = now;
    if (shortage === 'window' && this.mayBlockAllHandlers) {
      this.allowed.window = 2 * this.route.bytes;
      this.callers = 0;
      return void this.wait?.release();
    }
    this.wait ??= this.waits.begin(describe, hasTimedOut => {
      // Otherwise the backlog is held at its level: a loop keeps the group's pace, and slower callers do not wait.
      if (hasTimedOut) this.allowed[shortage] = (this.wasInVain(shortage, now) ? 2 : 1) * this.route.bytes;
      this.wait = undefined;
      this.callers = 0;
    });
    return this.wait.promise;
  }

  /** An emit does not tell who called it. Tracking that with AsyncLocalStorage would slow every promise up to Node.js 22. */
  private get mayBlockAllHandlers(): boolean {
    const running = this.running(this.route.group);
    return running > 0 && this.callers >= running;
  }

  private wasInVain(shortage: Shortage, since: number): boolean {
    // Loops would all have been waiting by then. These callers, such as HTTP routes, come regardless.
    if (this.lastCallAt - since >= MAX_WAIT_MS / 2) return true;
    if (this.route.progressAt > since) return false;
    // Handlers may wait for each other. Near the memory limit that takes more evidence, since a loop would lose events.
    return shortage === 'window' ? this.running() > 0 : this.callers > 1 && this.mayBlockAllHandlers;
  }
}
