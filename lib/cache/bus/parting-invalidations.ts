import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import type { Target } from '../base/cache-name.js';
import type { MemberId } from '../base/invalidation.js';
import { createMemberTable } from '../base/member-table.js';

/** A process ends within this time of its leave, and so does its last query, ms. */
const EXIT_MS = 1_000;

/** Further invalidations of one member are applied only once. */
const MAX_PER_MEMBER = 100_000;

/** Repeats a member's parting invalidations once it has gone. See "Open writes" in docs/internals/protocol/cache.md. */
export class PartingInvalidations {
  private readonly byMember = createMemberTable<Target[]>();

  constructor(
    private readonly node: GwyhNode,
    private readonly hasLeft: (id: MemberId) => boolean,
    private readonly apply: (target: Target, from: MemberId) => void,
  ) {
    cacheInternalsOf(node).onLeave(id => this.repeatAfterExit(id));
    cacheInternalsOf(node).onSilentDeparture(({ id }) => this.repeatAfterExit(id));
  }

  add(target: Target, from: MemberId): void {
    const targets = this.byMember.get(from) ?? [];
    this.byMember.set(from, targets);
    if (targets.length < MAX_PER_MEMBER) targets.push(target);
    // Gossip can bring the leave first.
    if (targets.length === 1 && this.hasLeft(from)) this.repeatAfterExit(from);
  }

  private repeatAfterExit(id: MemberId): void {
    if (!this.byMember.has(id)) return;
    const { clock } = this.node;
    clock.schedule(clock.now() + EXIT_MS, () => {
      const targets = this.byMember.get(id) ?? [];
      this.byMember.delete(id);
      for (const target of targets) this.apply(target, id);
    });
  }
}
