import { MAX_CLUSTER_SIZE } from '../base/limits.js';
import type { NodeId } from '../base/node-id.js';
import { put } from '../base/put.js';
import { MAX_EXCUSED_MS, type OwnDelay } from './own-delay.js';

/** A member repeats its announcement within this time, ms, unless this node is swamped too. */
const ANNOUNCEMENT_MS = 20_000;

interface Announcement {
  readonly ms: number;
  /** When it expires, or was retracted. */
  readonly until: number;
  /** Whether there is evidence that the member's process has ended. */
  readonly hasEnded: boolean;
}

/** Remembers how late other members have announced that they answer. `Pressure` draws the conclusions. Times are monotonic ms. */
export class MemberDelays {
  /** When the last announcement expires. */
  anyUntil = -Infinity;
  private readonly announcements = new Map<NodeId, Announcement>();

  constructor(
    private readonly own: Pick<OwnDelay, 'seconds'>,
    private readonly onAnnounced?: () => void,
  ) {}

  /** The member's last announcement, which may have expired. */
  get(id: NodeId): Announcement | undefined {
    return this.announcements.size > 0 ? this.announcements.get(id) : undefined;
  }

  count(now: number): number {
    return this.announcements.values().reduce((count, { until }) => count + Number(now < until), 0);
  }

  /** Call for each heartbeat and ack. Each one says the member's delay, which is normally 0. */
  record(id: NodeId, seconds: number, now: number): void {
    if (seconds > 0) return this.announce(id, Math.min(MAX_EXCUSED_MS, 1_000 * seconds), now);
    const last = this.get(id);
    if (last !== undefined && (now < last.until || last.hasEnded)) this.retract(id, false, now);
  }

  /** The member's port is closed, or another process has it. The member's next heartbeat or ack shows that the report was wrong. */
  recordEnd(id: NodeId, now: number): void {
    this.retract(id, true, now);
  }

  private announce(id: NodeId, ms: number, now: number): void {
    const until = now + ANNOUNCEMENT_MS + (this.own.seconds > 0 ? ms : 0);
    put(this.announcements, id, { ms, until, hasEnded: false }, MAX_CLUSTER_SIZE);
    this.anyUntil = Math.max(this.anyUntil, until);
    this.onAnnounced?.();
  }

  private retract(id: NodeId, hasEnded: boolean, now: number): void {
    const wasLast = now < this.anyUntil && this.get(id)?.until === this.anyUntil;
    put(this.announcements, id, { ms: 0, until: now, hasEnded }, MAX_CLUSTER_SIZE);
    if (wasLast) this.anyUntil = Math.max(...Array.from(this.announcements.values(), ({ until }) => until));
  }
}
