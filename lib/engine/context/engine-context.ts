import { Fifo } from '../base/fifo.js';
import { NETWORK_DATAGRAM_BYTES } from '../base/limits.js';
import { randomUnit } from '../base/random.js';
import { TimerHeap } from '../base/timer-heap.js';
import { MessagePackWriter } from '../wire/message-pack-writer.js';
import { Counters } from './counters.js';
import type { EngineEvent } from './engine-event.js';
import type { EngineOptions } from './engine-options.js';
import { MemberDelays } from './member-delays.js';
import { Overload } from './overload.js';
import { OwnDelay } from './own-delay.js';
import { Pressure } from './pressure.js';
import { SpeculationBudget } from './speculation-budget.js';

/** Frame slab size. Trades the number of allocations against the memory that one queued frame retains. */
const FRAME_SLAB_BYTES = 32_768;

export class EngineContext {
  readonly timers = new TimerHeap();
  readonly counters = new Counters();
  readonly events = new Fifo<EngineEvent>();
  /** Set by a part that holds something back until the next datagram is packed. See `Coordinator.sendPending()`. */
  hasPendingWork = false;
  readonly overload = new Overload(() => this.pressure.suspect());
  readonly ownDelay = new OwnDelay(() => this.pressure.suspect());
  readonly memberDelays = new MemberDelays(this.ownDelay, () => this.pressure.suspect());
  readonly pressure: Pressure;
  /** Pays for gossip that goes to a feed after a loss. Unicast has its own, so that neither starves the other. */
  readonly gossipBudget = new SpeculationBudget();
  /** Writes one frame at a time. */
  readonly writer = new MessagePackWriter(2 * NETWORK_DATAGRAM_BYTES, () => new ArrayBuffer(FRAME_SLAB_BYTES));

  constructor(readonly options: EngineOptions) {
    this.pressure = new Pressure(options.id, this.overload, this.ownDelay, this.memberDelays);
  }

  /** Varies a delay by up to 25 %, so that nodes do not act in step. */
  jittered(ms: number): number {
    return ms * (0.75 + 0.5 * randomUnit(this.options.random));
  }
}
