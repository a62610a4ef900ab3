import { cacheInternalsOf } from '../../runtime/internal.js';
import type { GwyhNode } from '../../runtime/index.js';
import type { MemberId } from '../base/invalidation.js';
import { createMemberTable } from '../base/member-table.js';

/** A member that closes usually leaves within about a second. One that is merely busy delays its error by this, ms. */
const LEAVE_MS = 2_000;
const POLL_MS = 25;

/** The members that have lately left gracefully, as opposed to those that were reported down. */
export class Departures {
  private readonly left = createMemberTable<true>();

  constructor(private readonly node: GwyhNode) {
    cacheInternalsOf(node).onLeave(id => this.left.set(id, true));
  }

  hasLeft(id: MemberId): boolean {
    return this.left.has(id);
  }

  /** Gives members that may be closing the time to leave, but not beyond `deadline`, on the node's clock. */
  async awaitLeave(ids: readonly MemberId[], deadline: number): Promise<void> {
    const { clock } = this.node;
    const until = Math.min(deadline, clock.now() + LEAVE_MS);
    while (clock.now() < until && !this.node.isClosed && !ids.every(id => this.hasLeft(id))) {
      await new Promise<void>(resolve => void clock.schedule(Math.min(until, clock.now() + POLL_MS), resolve));
    }
  }
}
