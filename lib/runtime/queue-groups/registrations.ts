import type { NodeId } from '../../engine/index.js';
import { KEEP_ALIVE_MS, Kind, NO_BYTES } from '../messaging/messages.js';
import type { Messenger } from '../messaging/messenger.js';
import type { Target } from '../load-balancing/router.js';
import { EVENT_LANE } from '../messaging/group-messages.js';

/** Events wait this long for the chosen member's answer, ms. Then they go to the others until it comes. */
const ANSWER_MS = 100;

/** Members that are asked together, so that a burst does not wait for one after the other. Each may cost a handshake. */
const MAX_ASKED = 16;

/**
 * An emitter registers with a member before its first event. A draining member then knows whom to wait for, and no event
 * has to be moved, out of order, from a member that never answered.
 */
export class Registrations {
  private readonly confirmed = new Set<NodeId>();
  private readonly pending = new Map<NodeId, { readonly since: number; askedAt: number }>();

  constructor(private readonly messenger: Messenger) {
    this.confirmed.add(messenger.self.id);
  }

  has(id: NodeId): boolean {
    return this.confirmed.has(id);
  }

  /** Asks the chosen member, and those that the balancer will probably choose next. */
  request({ member, balancer }: Target, now: number): void {
    if (this.pending.has(member.id)) return;
    const all = balancer?.candidates.map(candidate => candidate.member) ?? [member];
    const { zone } = this.messenger.self;
    const pool = all.filter(other => (other.zone === zone) === (member.zone === zone));
    const first = pool.findIndex(({ id }) => id === member.id);
    for (let i = 0; i < Math.min(MAX_ASKED, pool.length); i++) {
      const { id } = pool[(first + i) % pool.length]!;
      if (!this.has(id)) this.requestFrom(id, now);
    }
  }

  requestFrom(id: NodeId, now: number): void {
    if (this.pending.has(id)) return;
    this.pending.set(id, { since: now, askedAt: now });
    this.ask(id);
  }

  /** Adds the members whose answer is overdue to the list. */
  addOverdue(excluded: NodeId[] | undefined, now: number): NodeId[] | undefined {
    if (this.pending.size === 0) return excluded;
    for (const [id, entry] of this.pending) {
      if (now - entry.since >= ANSWER_MS) (excluded ??= []).push(id);
      if (now - entry.askedAt < KEEP_ALIVE_MS) continue;
      // The answer may have been lost with the member's stream.
      entry.askedAt = now;
      if (this.messenger.queuedInLane(id, EVENT_LANE) === 0) this.ask(id);
    }
    return excluded;
  }

  confirm(id: NodeId): void {
    if (this.pending.delete(id)) this.confirmed.add(id);
  }

  /** The stream to the member was discarded. */
  remove(id: NodeId): void {
    this.pending.delete(id);
    this.confirmed.delete(id);
  }

  private ask(id: NodeId): void {
    this.messenger.send(id, Kind.groupRegister, 0, NO_BYTES, EVENT_LANE);
  }
}
