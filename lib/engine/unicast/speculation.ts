import { MAX_FRAME_BYTES } from '../base/limits.js';
import type { NodeId } from '../base/node-id.js';
import type { EngineContext } from '../context/engine-context.js';
import { PressureLevel } from '../context/pressure.js';
import type { SpeculationBudget } from '../context/speculation-budget.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { UnicastData } from '../wire/unicast-frames.js';
import { type EarlyData, MAX_EARLY_FRAMES } from './early-data.js';
import type { LateAcks } from './late-acks.js';
import { DIAL_MS, FAR_MS, NEAR_MS, type Occasion, RelaySearch } from './relay-search.js';
import type { Relays } from './relays.js';
import type { PathSelector } from './path-selector.js';
import type { ZoneRoute } from './zone-route.js';

/** After a random loss, prompt frames are raced for this long, ms. */
const RACE_MS = 8_000;

/** Some NATs forget a flow after 20 s. */
const IDLE_MS = 15_000;

/** Shorter silences are mostly pauses of the member, ms. */
const SILENCE_MS = 100;

/** While this node is starved, a stream without messages of the application searches only after this silence, ms. */
const STARVED_SILENCE_MS = 15_000;

/** From this round trip on, saving one is worth the bytes of a longer search, ms. */
const DISTANT_MS = 100;

export interface SpeculationHost {
  readonly budget: SpeculationBudget;
  readonly relays: Relays;
  readonly early: EarlyData;
  readonly zoneRoute: ZoneRoute;
}

/**
 * Decides what is sent to one member without knowing that it is needed: tail loss probes, early data, and copies on
 * other paths. The node's budget pays for each. Times are monotonic ms.
 */
export class Speculation {
  readonly search: RelaySearch;
  /** Whether the member has sent data through a relay, so that this stream may need one too. */
  hasMemberRelayed = false;
  /** The search that the next frame makes. */
  private planned: Occasion | undefined;
  /** The longest idle time that the direct path has survived, and the one that the next ack will prove. */
  private safeIdleMs = IDLE_MS;
  private testedIdleMs = 0;
  /** How many more frames may take the zone route. Undefined until a message finds no session. */
  private routedFrames: number | undefined;
  /** One frame ahead of each handshake is free, or the budget would reach only 40 listeners of an event in time. */
  private hasFreeFrame = false;

  constructor(
    private readonly id: NodeId,
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly host: SpeculationHost,
    private readonly selector: PathSelector,
    private readonly lateAcks: LateAcks,
  ) {
    this.search = new RelaySearch(id, host.relays, host.budget);
  }

  get isSearching(): boolean {
    return this.planned !== undefined;
  }

  /** Whether the path is known to be too near for a search to pay, and none is planned. */
  get isNeedless(): boolean {
    const { usualMs } = this.selector.delay;
    return !this.isSearching && usualMs !== undefined && this.search.rulesOutShortcut(usualMs);
  }

  /**
   * Call before a message of the application. Returns whether its first frame can go ahead of a handshake, as early data
   * or on the zone route.
   */
  planAhead(now: number): boolean {
    const { early, zoneRoute } = this.host;
    if (this.peers.get(this.id)?.isSessionCertain(now) || this.selector.relay !== undefined) return false;
    if (this.routedFrames === undefined && !this.isUnderPressure(now)) {
      const isRouted = !early.canSend(this.id) && this.selector.roundTripMs > FAR_MS && zoneRoute.leadsTo(this.id);
      this.routedFrames = isRouted ? MAX_EARLY_FRAMES : 0;
      this.hasFreeFrame = true;
    }
    return this.wayAhead(now) !== undefined;
  }

  connected(): void {
    this.routedFrames = undefined;
    this.hasFreeFrame = false;
  }

  /** Call after `planAhead()`, before an event that fits one frame. */
  planCold(now: number): void {
    const peer = this.peers.get(this.id);
    if (peer?.isLink || this.selector.relay !== undefined || this.selector.roundTripMs <= FAR_MS) return;
    if (peer?.isSessionCertain(now)) {
      const idleMs = now - peer.lastReceivedAt;
      if (idleMs <= this.safeIdleMs || this.testedIdleMs > 0) return;
      this.testedIdleMs = idleMs;
    } else if (this.host.early.canSend(this.id) || this.routedFrames) return;
    this.plan({ name: 'cold' });
  }

  /** Call before a message of the application. */
  planShortcut(now: number): void {
    const { selector } = this;
    if (this.isSearching || selector.isContested || this.isBusy(now)) return;
    const { usualMs, meanMs, isRising } = selector.delay;
    // The member's pauses delay every path. Those of a relay do not, so a relayed stream counts the waits too.
    const isRelayed = selector.relay !== undefined;
    if (isRising && !isRelayed) return;
    const ms = isRelayed ? meanMs : usualMs;
    if (ms !== undefined && this.search.isShortcutDue(ms, now)) this.plan({ name: 'shortcut', ms });
  }

  /** An ack is overdue for the `count`th time. */
  planAfterTimeout(count: number, silentMs: number, isUrgent: boolean, now: number): void {
    const { pressure } = this.context;
    this.testedIdleMs = 0;
    // Nodes that start together on one machine would keep its CPU full with copies, and with the relays' handshakes.
    const canWait = !this.selector.reportsCut && !this.hasMemberRelayed;
    if (canWait && pressure.level(now) >= PressureLevel.starved && silentMs < STARVED_SILENCE_MS) return;
    if (now < pressure.deadline('relay', this.id, now - silentMs, now)) return;
    // Under pressure, only a long silence says that another path could do better.
    if (silentMs < (this.isUnderPressure(now) ? DIAL_MS : this.lateAcks.allowanceMs(now))) return;
    if (silentMs >= DIAL_MS) this.selector.liftConfinement();
    if (silentMs < SILENCE_MS) {
      // One late ack is mostly a pause, or a single loss that the probe repairs.
      if (!isUrgent || count === 1) return;
      // A near path is never raced, so this is its only copy. It follows a timeout, or a probe that was paid for.
      const hasFreeCopy = this.selector.roundTripMs <= NEAR_MS && this.lateAcks.hasRandomLoss(now);
      this.plan({ name: 'overdue', count, hasFreeCopy });
    } else if (this.search.isSilenceDue(silentMs, now)) {
      // An empty budget must not keep a cut or lossy path from its relay. These copies are as rare as retransmissions.
      const hasFreeCopy = silentMs >= DIAL_MS || this.lateAcks.hasRandomLoss(now);
      this.plan({ name: 'silence', ms: silentMs, hasFreeCopy });
    }
  }

  cancelSearch(): void {
    this.planned = undefined;
  }

  /** The first ack of a frame has come. */
  recordAck(isRelayed: boolean): void {
    if (isRelayed) this.safeIdleMs = IDLE_MS;
    else this.safeIdleMs = Math.max(this.safeIdleMs, 1.1 * this.testedIdleMs);
    this.testedIdleMs = 0;
  }

  /** Returns whether a frame of that size may be retransmitted before its timeout. */
  payLossProbe(bytes: number, now: number): boolean {
    return !this.isUnderPressure(now) && this.host.budget.pay(bytes, 1, 'urgent', now);
  }

  /** Returns whether the planned search may carry that many bytes besides the oldest chunk. */
  payLongerSearch(bytes: number, now: number): boolean {
    if (!this.isSearching || this.selector.roundTripMs < DISTANT_MS || this.isUnderPressure(now)) return false;
    return this.host.budget.pay(bytes, 1, 'optional', now);
  }

  /** Returns whether a relayed frame of that size should try the direct path too. */
  payDirectProbe(bytes: number, now: number): boolean {
    // A probation can last, and its relay works, so its probes leave the reserve to other members.
    const urgency = this.selector.isOnProbation ? 'optional' : 'urgent';
    if (!this.selector.isProbeDue(now) || !this.host.budget.pay(bytes, 1, urgency, now)) return false;
    this.selector.recordProbe(now);
    return true;
  }

  /** How the next frame goes ahead of the handshake, if it does. */
  wayAhead(now: number): 'early' | 'routed' | undefined {
    const { early, budget } = this.host;
    if (this.peers.get(this.id)?.isSessionCertain(now)) return undefined;
    const hasKeys = early.canSend(this.id);
    if (hasKeys ? this.selector.roundTripMs <= NEAR_MS : !this.routedFrames) return undefined;
    if (!this.hasFreeFrame && !budget.canPay(MAX_FRAME_BYTES, 1, 'urgent', now)) return undefined;
    return hasKeys ? 'early' : 'routed';
  }

  /** Call for each frame. */
  sendCopies(data: UnicastData, now: number): void {
    this.sendBeforeHandshake(data, now);
    const occasion = this.planned ?? (this.isRaced(data, now) ? { name: 'loss' } : undefined);
    if (occasion !== undefined) this.sendViaRelays(occasion, data, now);
  }

  /** Separate from `sendCopies()`, where the closure would allocate a context for every frame. */
  private sendViaRelays(occasion: Occasion, data: UnicastData, now: number): void {
    const { selector } = this;
    const { relays } = this.host;
    this.planned = undefined;
    // The links are chosen only now, because a restricted message may have joined the frame since the plan was made.
    const links = relays.candidatesFor(this.id, selector.isConfined).filter(link => link !== selector.relay);
    this.search.send(occasion, data, links, selector.isConfined, now);
  }

  /** Whether frames are waiting somewhere, in a queue or for the CPU. Copies would wait behind them. */
  isUnderPressure(now: number): boolean {
    return this.isBusy(now) || this.selector.delay.isRising;
  }

  /** Whether the path is known to be full, or either end waits for the CPU. */
  private isBusy(now: number): boolean {
    const { pressure } = this.context;
    if (this.lateAcks.isCongested(now)) return true;
    return pressure.level(now) >= PressureLevel.stalled || pressure.announcedMs(this.id, now) > 0;
  }

  private sendBeforeHandshake(data: UnicastData, now: number): void {
    const { early, budget, zoneRoute } = this.host;
    const way = this.wayAhead(now);
    // A relay that has answered carries the stream itself.
    if (way === undefined || (way === 'routed' && this.selector.relay !== undefined)) return;
    if (!this.hasFreeFrame) budget.pay(data.bytes.length, 1, 'urgent', now);
    this.hasFreeFrame = false;
    if (way === 'early') return early.send(this.id, data, now);
    this.routedFrames!--;
    zoneRoute.send(this.id, data);
  }

  private isRaced({ ackMode }: UnicastData, now: number): boolean {
    if (ackMode !== 'prompt' || this.selector.name !== 'direct' || this.isUnderPressure(now)) return false;
    return this.lateAcks.hasRandomLoss(now, RACE_MS) && this.selector.roundTripMs > NEAR_MS;
  }

  private plan(occasion: Occasion): void {
    // A search without links would take frames from the stream that then go nowhere.
    if (this.host.relays.candidatesFor(this.id, this.selector.isConfined).length > 0) this.planned = occasion;
  }
}
