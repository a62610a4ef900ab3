import { Fifo, put, Timer } from '../../../engine/index.js';
import { Kind, NO_BYTES } from '../../messaging/messages.js';
import type { Lane } from '../log/lane.js';
import type { Scheduler } from '../../messaging/scheduler.js';
import { encodeEvents, Flag, QUEUED } from '../messages/direct-messages.js';
import { LATE_IN_QUEUE_MS } from '../messages/late-budget.js';
import type { Notices } from '../messages/notices.js';

const TICK_MS = 500;
const LATE_TICKS = LATE_IN_QUEUE_MS / TICK_MS;

interface QueuedEvents {
  /** The tick at which each was queued. */
  readonly ticks: Fifo<number>;
  /** How many of them precede the last warning, which stands for them all. */
  warned: number;
}

/** Says in a notice that queued events are overdue. They have no sequence yet, so no listener could tell. */
export class LateWarnings {
  private readonly lanes = new Map<Lane, QueuedEvents>();
  private readonly timer = new Timer(() => this.tick());
  /** Stands still while this node is stalled or cut off, because a short outage is repaired in full. */
  private ticks = 0;

  constructor(
    private readonly scheduler: Scheduler,
    private readonly notices: Notices,
    private readonly isConnected: () => boolean,
  ) {}

  recordQueued(lane: Lane): void {
    const events = this.lanes.get(lane) ?? put(this.lanes, lane, { ticks: new Fifo<number>(), warned: 0 });
    events.ticks.push(this.ticks);
    this.scheduler.after(this.timer, TICK_MS);
  }

  /** Call when the lane's oldest event has left the queue. */
  recordSent(lane: Lane): void {
    const events = this.lanes.get(lane)!;
    events.ticks.shift();
    if (events.warned > 0) events.warned--;
  }

  private tick(): void {
    if (this.isConnected()) this.ticks++;
    for (const [lane, events] of this.lanes) {
      if (events.ticks.length === 0) this.lanes.delete(lane);
      const queuedAt = events.ticks.at(events.warned) ?? Infinity;
      if (this.ticks - queuedAt < LATE_TICKS) continue;
      events.warned = events.ticks.length;
      this.warn(lane);
    }
    if (this.lanes.size > 0) this.scheduler.after(this.timer, TICK_MS);
  }

  private warn({ topic }: Lane): void {
    const empty = { epoch: 0, last: 0, after: 0, ageMs: 0, count: 0, payloads: NO_BYTES };
    this.notices.send(undefined, Kind.events, 0, encodeEvents({ ...empty, flags: Flag.late, previous: QUEUED, topic }));
  }
}
