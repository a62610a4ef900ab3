import {
  MAX_CLUSTER_SIZE,
  type MemberEvent,
  type NodeId,
  put,
  Timer,
  type UnicastEvent,
} from '../../../engine/index.js';
import { APPLICATION_LANE } from '../../routing/directory/interest.js';
import { decodePreamble } from '../../preambles/preamble-codec.js';
import { Kind } from '../../messaging/messages.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import { EventsDecoder, Flag } from '../messages/direct-messages.js';
import { decodeOrigin, decodePart, encodeOrigin, UNNOTICED_MS } from '../messages/farewell-messages.js';
import { decodePositions, type Referral, settledIdOf, shortIdOf } from '../messages/positions-messages.js';
import type { DirectReceiver } from './direct-receiver.js';
import type { FarewellKeeper } from './farewell-keeper.js';

/** A keeper gets this long to answer, ms. Each is asked twice, since a request may overtake the farewell. */
const ANSWER_MS = 1_500;
const ROUNDS = 2;

/** A timer that is this many ms late shows that the process has stalled. */
const STALL_MS = 1_000;

const MAX_FETCHES = 256;

interface Fetch {
  /** The lanes in which this node may lack events. */
  readonly lanes: Set<string>;
  /** The keepers that are still to be asked. */
  readonly keepers: NodeId[];
  readonly timer: Timer;
}

type FetcherParts = Pick<
  DeliveryParts,
  'engine' | 'interest' | 'join' | 'messenger' | 'missed' | 'preambles' | 'scheduler'
>;

/** Fetches a farewell if this node may need it. See "An emitter ends" in docs/internals/protocol/direct-events.md. */
export class FarewellFetcher {
  private readonly fetches = new Map<NodeId, Fetch>();
  private readonly decoder = new EventsDecoder();
  /** When members came up or returned, oldest first. Holds only those of the last `UNNOTICED_MS`. */
  private readonly metAt = new Map<NodeId, number>();
  /** The latest members that were live until they left. A leave may overtake the referral. */
  private readonly leavers = new Map<NodeId, true>();
  /** The epochs of this node's lanes. */
  private epochs = '';
  /** Set while emitters may not have heard of this node's interest. */
  private readonly unnoticedTimer = new Timer(now => this.endUnnoticed(now));
  private unnoticedUntil = 0;

  constructor(
    private readonly parts: FetcherParts,
    private readonly receiver: DirectReceiver,
    private readonly keeper: FarewellKeeper,
  ) {
    parts.messenger.on([Kind.farewellPart], message => this.receivePart(message));
    parts.messenger.on([Kind.farewellEnd], message => this.receiveEnd(message));
  }

  interestChanged(): void {
    const lanes = this.parts.interest.current?.lanes ?? [];
    const epochs = JSON.stringify([...lanes].map(([lane, { epoch }]) => [lane, epoch]));
    if (epochs !== this.epochs) this.beginUnnoticed();
    this.epochs = epochs;
  }

  memberChanged({ type, member: { id } }: MemberEvent, now: number): void {
    for (const [each, at] of this.metAt) {
      if (now - at < UNNOTICED_MS) break;
      this.metAt.delete(each);
    }
    if (type === 'left') put(this.leavers, id, true, MAX_CLUSTER_SIZE);
    // Until the member list is complete, this node's own join is the more recent news.
    if (type !== 'up' || !this.parts.join.wasListConfirmed(now)) return;
    this.metAt.delete(id);
    this.metAt.set(id, now);
  }

  receiveReferral({ origin, lane, keepers, settled, owed }: Referral, now: number): void {
    const { interest, messenger } = this.parts;
    const epoch = interest.of(lane)?.epoch;
    if (epoch === undefined) return;
    const running = this.fetches.get(origin);
    // The emitter holds nothing back for the listeners that it knows. A running fetch may have brought the real positions.
    if (running === undefined)
      this.receiver.receivePositions(origin, { type: 'farewell', origin, lane, positions: [], settled }, true, now);
    const isKnown = settled.includes(settledIdOf(messenger.self.id, epoch)) || !this.mayBeUnknownTo(origin, now);
    if (isKnown && !owed.includes(shortIdOf(messenger.self.id))) return;
    if (running !== undefined) return void running.lanes.add(lane);
    const fetch = put(this.fetches, origin, {
      lanes: new Set([lane]),
      keepers: Array.from({ length: ROUNDS }, () => keepers).flat(),
      timer: new Timer(() => this.askNext(origin)),
    });
    if (this.fetches.size > MAX_FETCHES) fetch.keepers.length = 0;
    this.askNext(origin);
  }

  private mayBeUnknownTo(origin: NodeId, now: number): boolean {
    const wasInTouch = this.parts.messenger.isLive(origin) || this.leavers.has(origin);
    const hasJustMet = now - (this.metAt.get(origin) ?? -Infinity) < UNNOTICED_MS;
    return this.unnoticedTimer.isSet || !wasInTouch || hasJustMet;
  }

  private beginUnnoticed(): void {
    const { scheduler } = this.parts;
    this.unnoticedUntil = scheduler.now() + UNNOTICED_MS;
    scheduler.cancel(this.unnoticedTimer);
    scheduler.at(this.unnoticedTimer, this.unnoticedUntil);
  }

  /** A stalled process has announced nothing, so the time starts over. */
  private endUnnoticed(now: number): void {
    if (now - this.unnoticedUntil >= STALL_MS) this.beginUnnoticed();
  }

  private askNext(origin: NodeId): void {
    const { messenger, scheduler, missed } = this.parts;
    const { lanes, keepers, timer } = this.fetches.get(origin)!;
    const keeper = keepers.shift();
    if (keeper !== undefined) {
      if (messenger.isLive(keeper)) messenger.send(keeper, Kind.farewellRequest, 0, encodeOrigin(origin));
      return scheduler.after(timer, ANSWER_MS);
    }
    this.fetches.delete(origin);
    const loss = { reason: 'lost', origin: messenger.identify(origin), count: undefined } as const;
    for (const lane of lanes) missed.add(loss, lane === APPLICATION_LANE ? null : lane);
  }

  private receivePart({ from, id, body }: UnicastEvent): void {
    const { engine, messenger, preambles, scheduler } = this.parts;
    const now = scheduler.now();
    const part = decodePart(id, body);
    if (part === undefined) return engine.counters.drop('malformed');
    const { origin, kind, keptMs } = part;
    if (origin === from) return this.keeper.add(part, now);
    const arrival = { hops: 2, receivedFrom: from };
    if (kind === Kind.preamble) {
      const preamble = decodePreamble(part.body);
      if (preamble !== undefined) {
        const previous = { ...preamble.previous, ageMs: preamble.previous.ageMs + keptMs };
        return preambles.receive({ ...preamble, previous }, { ...arrival, origin: messenger.identify(origin) });
      }
    } else if (kind === Kind.eventPositions) {
      const message = decodePositions(origin, part.body, now - keptMs);
      if (message?.type === 'farewell') return this.receiver.receivePositions(origin, message, true, now);
    } else if (kind === Kind.events) {
      const message = this.decoder.decode(id, part.body);
      if (message !== undefined && message.flags & Flag.farewell) {
        const repeated = { ...message, ageMs: message.ageMs + keptMs };
        return this.receiver.receiveAside(origin, repeated, arrival, now);
      }
    }
    engine.counters.drop('malformed');
  }

  private receiveEnd({ from, id: count, body }: UnicastEvent): void {
    const origin = decodeOrigin(body);
    if (origin === undefined) return this.parts.engine.counters.drop('malformed');
    if (origin === from) return this.keeper.complete(origin, count);
    const fetch = this.fetches.get(origin);
    if (fetch !== undefined) this.parts.scheduler.cancel(fetch.timer);
    this.fetches.delete(origin);
  }
}
