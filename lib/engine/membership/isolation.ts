import type { Member } from '../base/member.js';
import { randomUint32 } from '../base/random.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { PeerTable } from '../peers/peer-table.js';
import { detectionMs } from './failure-detector.js';
import type { MemberTable } from './member-table.js';

/** Detection times without links or packets before all members count as lost. Must outlast a short outage. */
export const ALONE_FACTOR = 10;

/** Random members dialled per detection time while isolated. Enough to find a survivor of a mass failure in time. */
export const RECONNECT_DIALS = 8;

/** Determines whether a node without links is cut off, or only its linked peers failed. */
export class Isolation {
  private since = 0;
  private reconnectedAt = -Infinity;
  private readonly timer = new Timer(now => this.tick(now));

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly table: MemberTable,
    private readonly dial: (member: Member, now: number) => void,
    /** Called when no member has answered within `ALONE_FACTOR` detection times. */
    private readonly allLost: (now: number) => void,
  ) {}

  linksChanged(now: number): void {
    if (this.peers.links.length > 0 || this.table.live.length === 0) return this.context.timers.cancel(this.timer);
    if (this.timer.isSet) return;
    this.since = now;
    this.wait(now);
  }

  /** Dials random members when no link answers, to find helpers for indirect probes. */
  linksSilent(now: number): void {
    if (now - this.reconnectedAt >= detectionMs(this.context.options.heartbeat)) this.reconnect(now);
  }

  private tick(now: number): void {
    const { live } = this.table;
    if (live.length === 0) return;
    for (const peer of this.peers.all()) if (peer.lastReceivedAt > this.since) this.since = peer.lastReceivedAt;
    if (now >= this.lostAt) return this.allLost(now);
    this.reconnect(now);
    this.wait(now);
  }

  private reconnect(now: number): void {
    const { live } = this.table;
    this.reconnectedAt = now;
    for (let i = 0; i < RECONNECT_DIALS && live.length > 0; i++) {
      this.dial(live[randomUint32(this.context.options.random) % live.length]!, now);
    }
  }

  private wait(now: number): void {
    this.context.timers.set(this.timer, Math.min(now + detectionMs(this.context.options.heartbeat), this.lostAt));
  }

  private get lostAt(): number {
    return this.since + ALONE_FACTOR * detectionMs(this.context.options.heartbeat);
  }
}
