import type { NodeId } from '../base/node-id.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peer } from '../peers/peer.js';
import {
  RELAY_OVERHEAD,
  RelayFlag,
  UNICAST_OVERHEAD,
  type UnicastAck,
  type UnicastData,
  writeUnicastData,
} from '../wire/unicast-frames.js';
import type { EarlyData } from './early-data.js';
import { CUT_MS, CUT_WITHOUT_SESSION_MS } from './path-monitor.js';
import type { Relays } from './relays.js';

/** After a loss, acks are prompt for this many ms, and this many prompt frames are raced unless the path is near. */
const LOSS_MEMORY_MS = 60_000;
const RACED_AFTER_LOSS = 32;

/** While events flow, the direct round trip is measured at this interval, ms. */
const MEASURE_MS = 2_000;

/** Up to this round trip, a handshake or a retransmission is about as quick as a relay, ms. */
const NEAR_MS = 1.5;

/** A quicker relay is sought above this round trip, ms, and again after so many measurements. */
const FAR_MS = 5;
const SEARCH_SAMPLES = 300;

/** A quicker relay is given up after losing at most this many races in a row. */
const MAX_LEAD = 4;

/** Tail loss probes allow for pauses of the member up to this many ms. Each prompt ack shortens the allowance. */
const MAX_PAUSE_MS = 20;
const PAUSE_DECAY = 0.95;

/** Some NATs forget a flow after 20 s. */
const IDLE_MS = 15_000;

/** Shorter silences are mostly pauses of the member, ms. After the second time, relays have had time to dial it. */
const PAUSE_MS = 100;
const SEARCH_MS = 1_000;

/** When only the relay has answered for this long, it takes over, and the direct path is probed at the interval, ms. */
const BYPASS_MS = 500;
const PROBE_MS = 150;

/** So many frames of one turn search while there is no session. Each costs the budget this much besides its bytes. */
const COLD_FRAMES = 4;
const SEARCH_OVERHEAD = 200;

export interface RouteHost {
  readonly relays: Relays;
  readonly early: EarlyData;
  expectedRoundTripMs(id: NodeId): number;
  probe(id: NodeId, now: number): void;
  dial(id: NodeId, now: number): void;
}

/**
 * Races the frames for one member through a relay while the direct path is doubtful. A search sends a frame through
 * several links, and the first to bring an ack becomes the relay. Times are monotonic ms.
 */
export class Route {
  /** Undefined until this node has sent the member an event, or got relayed data from it. Until then, no relay is used. */
  role: 'emitter' | 'listener' | undefined;
  /** Since when only relays have brought new acks. */
  relayedSince = Infinity;
  /** How late prompt acks have recently been although nothing was lost, as when the member's handlers are busy. */
  pauseMs = 0;
  /** The last frame that went around a blocked outbox, until the member has reported the gap that it left. Otherwise 0. */
  divertedNumber = 0;
  private isConfined = false;
  /** How long the member had been silent at the last timeout, or 0 if the direct path has answered since. */
  private silentMs = 0;
  private isCut = false;
  private lostAt = -Infinity;
  private racesLeft = 0;
  private winner: NodeId | undefined;
  private relayMs = Infinity;
  /** Rises when the relay's copy arrives first, and falls when it does not. Round trips also include the member's pauses. */
  private lead = 0;
  /** The lower of the last two round trips, since one may include a pause at either end. */
  private directMs: number | undefined;
  private lastMs = Infinity;
  private measuredAt = -Infinity;
  private samples = 0;
  /** The newest frames that are known to have arrived directly, and that a relay has confirmed. */
  private relayedNumber = 0;
  private directNumber = 0;
  /** The frames whose acks will measure the direct path and the relay. */
  private timed: { number: number; at: number; idleMs: number } | undefined;
  private searching: { number: number; at: number } | undefined;
  /** The search that the next frames make. */
  private search: { links: Peer[]; flags: number; frames: number } | undefined;
  private searchedAt = -Infinity;
  private searchedMs = 0;
  private searchesLeft = 0;
  /** The longest idle time that the direct path has survived. */
  private safeIdleMs = IDLE_MS;
  private probedAt = -Infinity;
  private readonly timer = new Timer(now => this.checkDirect(now));

  constructor(
    private readonly id: NodeId,
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly host: RouteHost,
  ) {}

  get roundTripMs(): number {
    return this.directMs ?? this.host.expectedRoundTripMs(this.id);
  }

  /** Whether the next frame has a way besides the direct one. */
  get hasDetour(): boolean {
    return this.search !== undefined || (this.relayedSince < Infinity && this.relay !== undefined);
  }

  get relay(): Peer | undefined {
    const peer = this.winner === undefined ? undefined : this.peers.get(this.winner);
    return peer && (!this.staysInZones || this.host.relays.isWithinZones(peer, this.id)) ? peer : undefined;
  }

  private get staysInZones(): boolean {
    return this.isConfined && this.silentMs < SEARCH_MS;
  }

  isLossy(now: number): boolean {
    return now - this.lostAt < LOSS_MEMORY_MS;
  }

  /** The relay, if it has taken the place of the direct path. */
  bypass(now: number): Peer | undefined {
    const hasNoWay = this.silentMs >= PAUSE_MS && this.peers.get(this.id) === undefined;
    return now - this.relayedSince >= (hasNoWay ? 0 : BYPASS_MS) ? this.relay : undefined;
  }

  /** Whether a frame should try the bypassed path too. */
  takeProbe(now: number): boolean {
    if (now < this.probedAt + PROBE_MS / 2) return false;
    this.probedAt = now;
    return true;
  }

  /** Keeps relays within the zones of the two ends, unless the member has been silent for a second. */
  confine(): void {
    this.isConfined = true;
  }

  recordLoss(now: number): void {
    this.lostAt = now;
    this.pauseMs = 0;
    this.racesLeft = this.roundTripMs > NEAR_MS ? RACED_AFTER_LOSS : 0;
    this.safeIdleMs = IDLE_MS;
  }

  /** A frame that only a relay has overtaken may still be on its way. */
  readonly overtaken = (number: number, now: number): void => {
    if (number < this.directNumber && number > this.divertedNumber) this.recordLoss(now);
  };

  /** Call before an event. Returns whether its ack should measure the direct path. */
  prepare(peer: Peer | undefined, now: number): boolean {
    if (peer !== undefined && peer.roundTrip.lastAt > this.measuredAt)
      this.sample(peer.roundTrip.lastMs, peer.roundTrip.lastAt);
    const isCold = !peer?.isSessionCertain(now) || (!peer.isLink && now - peer.lastReceivedAt > this.safeIdleMs);
    if (isCold && !this.hasDetour) {
      if (this.roundTripMs > NEAR_MS) this.plan(this.candidates(), RelayFlag.spread, now, COLD_FRAMES);
      return true;
    }
    if (now - this.searchedAt >= SEARCH_MS) this.seekRelay(now);
    return now - this.measuredAt >= MEASURE_MS ? !this.timed : isSlower(this.lastMs, FAR_MS + this.roundTripMs);
  }

  /** An ack is overdue for the `count`th time. The retransmission searches, more widely the longer the silence. */
  timedOut(count: number, silentMs: number, isPrompt: boolean, now: number): void {
    if (this.role === undefined) return;
    const spread = this.silentMs < PAUSE_MS ? RelayFlag.spread : 0;
    this.silentMs = Math.max(this.silentMs, silentMs);
    if (silentMs < PAUSE_MS) {
      if (isPrompt) this.plan(this.candidates().slice(0, count === 2 ? undefined : 2), 0, now);
    } else if (silentMs < 1.5 * SEARCH_MS || now - this.searchedAt >= SEARCH_MS) {
      this.plan(this.candidates(), RelayFlag.dial | spread, now);
    }
  }

  /** Sends the copies of a frame. Those of a bulk transfer would only burden the relay, unless it is the only way. */
  race(data: UnicastData, kind: 'new' | 'repeat' | 'bulk', now: number): void {
    const { search, relay } = this;
    const { number, isPrompt, bytes } = data;
    const peer = isPrompt ? this.peers.get(this.id) : undefined;
    if (peer !== undefined) this.timed ??= { number, at: now, idleMs: now - peer.lastReceivedAt };
    if (this.hasDetour && !this.peers.get(this.id)?.isSessionCertain(now))
      this.host.early.send(this.id, this.encode(data), now);
    if (search !== undefined && --search.frames === 0) this.endSearch();
    if (search !== undefined && this.host.relays.searchBudget.take(now, SEARCH_OVERHEAD + bytes.length)) {
      if (this.searching?.at !== now) this.searching = { number, at: now };
      for (const link of search.links) this.send(link, search.flags, data);
      if (relay !== undefined && search.links.includes(relay)) return;
    }
    if (relay === undefined) return;
    const isDoubtful =
      (isPrompt && this.racesLeft-- > 0) ||
      this.silentMs > 0 ||
      this.relayedSince < Infinity ||
      (this.lead > 0 && isSlower(this.roundTripMs, this.relayMs));
    if (kind === 'bulk' ? this.bypass(now) : kind === 'repeat' || isDoubtful) this.send(relay, RelayFlag.dial, data);
  }

  endSearch(): void {
    this.search = undefined;
  }

  ackedDirectly({ number, lag = 0, hasLost, ranges }: UnicastAck, now: number): void {
    const { timed } = this;
    if (hasLost && this.divertedNumber === 0) this.recordLoss(now);
    this.directNumber = number - lag;
    if (ranges.length === 0 && this.directNumber > this.divertedNumber) this.divertedNumber = 0;
    this.confirmDirect();
    if (timed === undefined || this.directNumber < timed.number) return;
    this.timed = undefined;
    if (!this.isLossy(now))
      this.pauseMs = Math.min(MAX_PAUSE_MS, Math.max(PAUSE_DECAY * this.pauseMs, 1.25 * (now - timed.at)));
    if (this.directNumber === timed.number) this.safeIdleMs = Math.max(this.safeIdleMs, 1.1 * timed.idleMs);
    if (this.directNumber === timed.number || !this.isLossy(now)) this.sample(now - timed.at, now);
  }

  ackedVia(relay: Peer, { number, lag }: UnicastAck, now: number): void {
    if (number > this.relayedNumber) {
      [this.winner, this.relayedNumber] = [relay.id, number];
      this.lead = lag ? Math.min(MAX_LEAD, this.lead + 1) : Math.max(0, this.lead - 1);
    }
    if (this.searching !== undefined && number >= this.searching.number) {
      this.relayMs = Math.max(now - this.searching.at, relay.roundTrip.minimumMs);
      this.searching = undefined;
    }
    if (number <= this.directNumber) return;
    this.relayedSince = Math.min(this.relayedSince, now);
    this.context.timers.setEarlier(this.timer, Math.max(this.relayedSince + BYPASS_MS, now + PROBE_MS));
    const cutMs = this.peers.get(this.id) === undefined ? CUT_WITHOUT_SESSION_MS : CUT_MS;
    if (now - this.relayedSince >= cutMs) this.setCut(true);
  }

  /** An ack or a handshake has crossed the direct path. */
  confirmDirect(): void {
    this.silentMs = 0;
    if (this.relayedSince === Infinity && !this.isCut) return;
    this.relayedSince = Infinity;
    this.context.timers.cancel(this.timer);
    this.setCut(false);
  }

  /** The stream was abandoned, and the next one numbers its frames anew. */
  reset(): void {
    this.winner = this.search = this.searching = this.timed = undefined;
    this.directNumber = this.relayedNumber = this.divertedNumber = this.searchedMs = 0;
    this.relayedSince = Infinity;
    this.context.timers.cancel(this.timer);
  }

  /** Searches twice if the direct path has become slower or lossy: the links dial the member, and then compete. */
  private seekRelay(now: number): void {
    const { roundTripMs } = this;
    if (roundTripMs > FAR_MS && (isSlower(roundTripMs, this.searchedMs) || this.samples >= SEARCH_SAMPLES)) {
      this.searchedMs = roundTripMs;
      this.searchesLeft = 2;
      this.samples = 0;
    }
    if (this.searchesLeft > 0) {
      this.plan(this.shortcuts(), --this.searchesLeft > 0 ? RelayFlag.dial : 0, now);
    } else if (this.racesLeft > 0 && this.relay === undefined) {
      this.racesLeft >>= 1;
      this.plan(this.candidates().slice(0, 2), RelayFlag.dial, now);
    }
  }

  /** The links that may be on a quicker route. */
  private shortcuts(): Peer[] {
    const links = this.candidates();
    const nearer = links.filter(link => isSlower(this.roundTripMs, link.roundTrip.minimumMs));
    if (nearer.length === links.length) return nearer;
    // Other links are as far, so distance is the likely cause. It is the same for all links on this LAN, and one will do.
    const local = nearer.filter(link => link.roundTrip.minimumMs <= NEAR_MS);
    return nearer.slice(Math.max(0, local.length - 1));
  }

  private candidates(): Peer[] {
    return this.host.relays.candidatesFor(this.id, this.staysInZones);
  }

  private plan(links: Peer[], flags: number, now: number, frames = 1): void {
    this.searchedAt = now;
    if (links.length > 0) this.search = { links, frames, flags: flags | (this.staysInZones ? RelayFlag.confined : 0) };
  }

  private sample(ms: number, now: number): void {
    this.directMs = Math.min(ms, this.lastMs);
    this.lastMs = ms;
    if (now - this.measuredAt >= MEASURE_MS / 4) this.samples++;
    this.measuredAt = now;
    this.searchedMs = Math.min(this.searchedMs, this.directMs);
  }

  /** Splits a frame that leaves no room for the relay's header. */
  private send(via: Peer, flags: number, data: UnicastData): void {
    if (this.peers.get(via.id) !== via) return;
    const maxBytes = via.datagramSize.frameBytes - UNICAST_OVERHEAD - RELAY_OVERHEAD;
    for (let at = 0; at < data.bytes.length; at += maxBytes) {
      const frame = this.encode({ ...data, offset: data.offset + at, bytes: data.bytes.subarray(at, at + maxBytes) });
      this.host.relays.send(via, { from: this.context.options.id, to: this.id, flags, frame });
    }
  }

  private encode(data: UnicastData): Uint8Array {
    const { writer } = this.context;
    writer.reset();
    writeUnicastData(writer, data);
    return writer.take();
  }

  /** The member may have dropped the session, or the path may drop full datagrams only. */
  private checkDirect(now: number): void {
    if (!this.isCut) this.host.probe(this.id, now);
    if (now - this.relayedSince >= SEARCH_MS) this.host.dial(this.id, now);
    else this.peers.get(this.id)?.datagramSize.suspect(1, now);
  }

  private setCut(isCut: boolean): void {
    if (isCut !== this.isCut && this.role === 'emitter')
      this.context.events.push({ type: 'unicast_relayed', id: this.id, isCut });
    this.isCut = isCut;
  }
}

/** Compares round trips with a margin for jitter. */
function isSlower(ms: number, thanMs: number): boolean {
  return ms > 1.25 * thanMs + 1;
}
