import { type Member, type NodeId, put, Timer } from '../../../engine/index.js';
import { Kind } from '../../messaging/messages.js';
import type { Position } from '../log/topic.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import type { Notices } from '../messages/notices.js';
import { encodePositions, fitPositions } from '../messages/positions-messages.js';
import type { Inbox } from './inbox.js';

/** Long enough for gossip to cross a zone, ms. Nine turns must end before a listener gives up on a repair. */
const TURN_MS = 200;

/** A summary is held up if it follows so many bytes in a stream, which has not drained after so many ms. */
const BUSY_BYTES = 8_192;
const HELD_UP_MS = 500;

/** So many listeners in each zone go on telling members that join or return. */
const SPEAKERS = 4;

/** Every member carries a gossiped summary. It names so many latest topics, and older ones only where they are needed. */
const LATEST_TOPICS = 256;

/** Holds several full summaries. A topic that is forgotten is announced again. */
const MAX_ANNOUNCED = 4_096;

interface SummariesHost {
  readonly failed: ReadonlySet<NodeId>;
  listenersOf(inbox: Inbox): readonly Member[];
  /** The positions that concern a member, oldest first. */
  positionsFor(id: NodeId, inbox: Inbox): readonly Position[];
}

/**
 * If each of 250 listeners sent its summary to all others, one crash would cost 31,000 handshakes. Many listeners
 * therefore take turns to gossip it, and one that has nothing to add stays silent. Each zone does so by itself, because
 * repairs stay within a zone.
 */
export class GossipedSummaries {
  /** What other listeners in this zone have announced: the last sequence by the topic's id. */
  private readonly announced = new WeakMap<Inbox, Map<string, number>>();
  private readonly silent = new WeakSet<Inbox>();

  constructor(
    private readonly parts: Pick<DeliveryParts, 'directory' | 'engine' | 'messenger' | 'scheduler'>,
    private readonly notices: Notices,
    private readonly host: SummariesHost,
  ) {}

  /** Whether other listeners tell a member that joins or returns what this node would tell it. */
  isLeftToOthers(to: NodeId, inbox: Inbox): boolean {
    return this.silent.has(inbox) && this.areAnnounced(this.host.positionsFor(to, inbox).slice(-1), inbox);
  }

  /** The lowest id goes first, and each further turn has twice as many listeners, in case only a few have an event. */
  takeTurn(inbox: Inbox, listeners: readonly Member[]): void {
    const rank = this.rankAmong(listeners);
    if (rank >= SPEAKERS) this.silent.add(inbox);
    const timer = new Timer(now => this.gossipIfAhead(inbox, now));
    this.parts.scheduler.after(timer, turnMsOf(rank));
  }

  /** Call before sending each listener a summary. Gossips it too if it then waits behind other data in a stream. */
  gossipIfHeldUp(inbox: Inbox, listeners: readonly Member[]): void {
    const { engine, scheduler, messenger } = this.parts;
    const busy = listeners.filter(({ id }) => engine.unicast.queuedFor(id) > BUSY_BYTES);
    if (busy.length === 0) return;
    const sentAt = scheduler.now();
    const timer = new Timer(now => {
      const isHeldUp = busy.some(({ id }) => messenger.isLive(id) && engine.unicast.busySince(id) <= sentAt);
      if (isHeldUp) this.gossipIfAhead(inbox, now);
    });
    scheduler.after(timer, HELD_UP_MS + turnMsOf(this.rankAmong(listeners)));
  }

  heard(from: NodeId, inbox: Inbox, positions: readonly Position[]): void {
    const { messenger } = this.parts;
    if (inbox.received === 0 || messenger.identify(from).zone !== messenger.self.zone) return;
    const announced = this.announced.getOrInsertComputed(inbox, () => new Map());
    for (const { topic, sequence } of positions)
      put(announced, topic.id, Math.max(sequence, announced.get(topic.id) ?? 0), MAX_ANNOUNCED);
  }

  private rankAmong(listeners: readonly Member[]): number {
    const { self } = this.parts.messenger;
    return listeners.filter(({ id, zone }) => zone === self.zone && id < self.id).length;
  }

  private gossipIfAhead(inbox: Inbox, now: number): void {
    const { id: origin, lane } = inbox;
    if (!this.host.failed.has(origin)) return;
    // The topics that do not fit a message are never announced, and would make every listener speak.
    const positions = fitPositions(this.choosePositions(inbox));
    if (this.areAnnounced(positions, inbox)) return;
    this.silent.delete(inbox);
    const body = encodePositions({ type: 'summary', origin, lane, positions }, now);
    this.notices.send(undefined, Kind.eventPositions, 0, body);
  }

  /** Events arrive in order, so the last position that concerns a listener tells it whether it lacks any. */
  private choosePositions(inbox: Inbox): Position[] {
    const { directory } = this.parts;
    const chosen = new Set(inbox.kept.positions.all.slice(-LATEST_TOPICS));
    for (const { id } of this.host.listenersOf(inbox)) {
      const positions = this.host.positionsFor(id, inbox);
      // A listener that has added a pattern may not have wanted the last event yet.
      const hasAddedPattern = directory.profileOf(id).catalog.interest?.lanes.get(inbox.lane)?.epoch !== 0;
      for (const position of hasAddedPattern ? positions : positions.slice(-1)) chosen.add(position);
    }
    return [...chosen];
  }

  private areAnnounced(positions: readonly Position[], inbox: Inbox): boolean {
    const announced = this.announced.get(inbox);
    return positions.every(({ topic, sequence }) => sequence <= (announced?.get(topic.id) ?? 0));
  }
}

function turnMsOf(rank: number): number {
  return TURN_MS * Math.ceil(Math.log2(rank + 1));
}
