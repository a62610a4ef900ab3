import type { Member, MemberRecord } from '../base/member.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import { PressureLevel } from '../context/pressure.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { MembershipUpdates } from './membership-updates.js';

/** Time between questions, ms. By the first, most members that still run have returned by themselves. */
const ASK_MS = 4_000;

/** Each goes to the next link, since only those from the other side know the answer, and a datagram may be lost. */
const QUESTIONS = 12;

/** They fit about one datagram. */
const MEMBERS_PER_QUESTION = 24;

/** Asks whether lost members have left. See "Leaves during a partition" in docs/internals/protocol/membership.md. */
export class MissedLeaves {
  private remaining = 0;
  private turn = 0;
  private readonly timer = new Timer(now => this.ask(now));

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly updates: MembershipUpdates,
    private readonly listLost: (now: number) => Member[],
  ) {}

  /** Call when a lost member has returned, or has turned out to have left. */
  lossResolved(now: number): void {
    this.remaining = QUESTIONS;
    this.context.timers.setEarlier(this.timer, now + ASK_MS);
  }

  private ask(now: number): void {
    const lost = this.listLost(now);
    if (lost.length === 0) return;
    const { links } = this.peers;
    if (links.length > 0 && this.context.pressure.level(now) < PressureLevel.starved) {
      const first = lost.length > MEMBERS_PER_QUESTION ? (this.turn * MEMBERS_PER_QUESTION) % lost.length : 0;
      const asked = [...lost.slice(first), ...lost.slice(0, first)].slice(0, MEMBERS_PER_QUESTION);
      this.updates.sendRecords(links[this.turn++ % links.length]!, asked.map(asQuestion));
      this.remaining--;
    }
    if (this.remaining > 0) this.context.timers.set(this.timer, now + ASK_MS);
  }
}

/** A record that changes no table. It is stale for a node that knows the member, which then sends its own record. */
function asQuestion({ id, zone }: Member): MemberRecord {
  return { id, incarnation: 0, state: 'up', endpoint: undefined, zone };
}
