import { Backlogs } from '../../../../lib/runtime/backlog/backlogs.js';
import { HandlerScheduler } from '../../../../lib/runtime/scheduling/handler-scheduler.js';
import { HandlerCost, SLICE_MS } from '../../../../lib/runtime/scheduling/time-slice.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

export const times = (count, action) => Array.from({ length: count }, (_, i) => action(i));

export const from = id => ({ origin: { id } });

/** The backlogs of a node whose clock and event loop the test moves. */
export class BacklogLab {
  readonly network = new VirtualNetwork();
  readonly warnings = [];
  readonly missed = [];
  readonly behind = [];
  readonly logger = { warn: (code, text) => this.warnings.push(`${code} ${text}`) };
  readonly timers = new Set();
  isClosed = false;
  private readonly turns = [];
  readonly clock = {
    now: () => this.network.now(),
    endOfTurn: callback => this.turns.push(callback),
    schedule: (at, callback) => {
      const timer = {};
      this.timers.add(timer);
      this.network.schedule(at, () => this.timers.delete(timer) && callback());
      return () => this.timers.delete(timer);
    },
  };
  readonly scheduler = new HandlerScheduler(this.clock);
  readonly backlogs = new Backlogs({
    clock: this.clock,
    scheduler: this.scheduler,
    isClosed: () => this.isClosed,
    handlersBehind: (origin, lane) => this.behind.push([origin, lane]),
    reportMissed: (info, lane) => this.missed.push({ ...info, lane }),
  });

  pass(ms) {
    this.network.advance(ms);
  }

  /** Uses up the time slice, so that no handler starts until `turn()`. */
  block() {
    this.scheduler.slice.beforeHandler(new HandlerCost());
    this.pass(SLICE_MS);
    this.scheduler.slice.afterHandler();
  }

  turn() {
    while (this.turns.length > 0) this.turns.shift()();
  }
}
