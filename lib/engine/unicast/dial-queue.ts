import type { NodeId } from '../base/node-id.js';
import type { DialResult } from '../crypto/handshake/handshake-events.js';
import type { Handshakes } from '../crypto/handshake/handshakes.js';
import { MAX_PENDING } from '../crypto/handshake/initiator.js';
import type { MemberTable } from '../membership/member-table.js';

/** Queued dials leave so many places free, so that links, rekeys and other messages do not wait behind them. */
export const RESERVED_DIALS = 32;

/** Holds the dials for messages while too many handshakes are pending, and starts them as those end. */
export class DialQueue {
  /** Live members, the oldest dial first. */
  private readonly waiting = new Set<NodeId>();

  constructor(
    private readonly members: MemberTable,
    private readonly handshakes: Pick<Handshakes, 'initiator'>,
    private readonly start: (id: NodeId, now: number) => DialResult | undefined,
  ) {
    members.watch({
      removed: ({ id, endpoint }) => {
        this.waiting.delete(id);
        // A dial to a crashed member would keep its place for 15 s.
        if (this.hasWaiting) handshakes.initiator.cancel(endpoint, id);
      },
    });
  }

  get hasWaiting(): boolean {
    return this.waiting.size > 0;
  }

  /** A retry takes any free place, because dials to crashed members can hold the queue up for seconds. */
  dial(id: NodeId, now: number): void {
    if (this.start(id, now) === 'full' && this.members.isLive(id)) this.waiting.add(id);
  }

  /** The member has a new session, and needs no dial. */
  connected(id: NodeId): void {
    this.waiting.delete(id);
  }

  startWaiting(now: number): void {
    for (const id of this.waiting) {
      if (!this.hasRoom || this.start(id, now) === 'full') return;
      this.waiting.delete(id);
    }
  }

  private get hasRoom(): boolean {
    return this.handshakes.initiator.size < MAX_PENDING - RESERVED_DIALS;
  }
}
