import type { NodeId } from '../base/node-id.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peer } from '../peers/peer.js';
import { marginOf, PathDelay } from './path-delay.js';
import { CUT_MS, CUT_WITHOUT_SESSION_MS } from './path-monitor.js';
import { Probation } from './probation.js';
import { DIAL_MS, NEAR_MS } from './relay-search.js';
import type { Relays } from './relays.js';

/** Probes of a silent direct path start at the first interval, and slow down to the second, ms. */
const MIN_PROBE_MS = 75;
const MAX_PROBE_MS = 2_000;

/** During a probation, each probe comes this long after the answer to the last was due, ms. */
const PROBATION_PROBE_MS = 400;

/** A relay whose round trip is over this multiple of the direct one is slower than retransmissions. */
const MAX_PROBATION_STRETCH = 3;

/** A path is reported as cut only after this many probes. Random loss of 30 % explains that once in 50,000 times. */
const CUT_PROBES = 16;

/** When the direct path has been silent for this long, it is checked even without messages, at the interval, ms. */
const CHECK_AFTER_MS = 500;
const CHECK_MS = 150;

export interface PathSelectorHost {
  readonly relays: Relays;
  expectedRoundTripMs(id: NodeId): number;
  /** Makes sure that the member has something to acknowledge. */
  probe(id: NodeId, now: number): void;
  dial(id: NodeId, now: number): void;
}

interface RelayState {
  readonly name: 'bypassed' | 'relayed';
  readonly relay: Peer;
  /** When the direct path lost the stream, or last answered. */
  readonly since: number;
  /** The frames that were sent on the direct path since then. */
  probes: number;
  probedAt: number;
}

/** See "Choosing the path" in docs/internals/protocol/paths.md. */
type State = { readonly name: 'direct' } | RelayState;

const DIRECT: State = { name: 'direct' };

/** Chooses the path whose ack of a frame comes first to carry the stream to a member. Times are monotonic ms. */
export class PathSelector {
  /** Whether a cut path is worth a warning: the stream has carried a message of the application. */
  reportsCut = false;
  readonly directDelay = new PathDelay();
  /** The delay of the path that carries the stream. */
  delay = this.directDelay;
  private state = DIRECT;
  private readonly probation = new Probation();
  private zones: 'any' | 'confined' | 'lifted' = 'any';
  private isCutReported = false;
  /** The newest frame that has been acknowledged, and when that first happened. */
  private ackedNumber = 0;
  private ackedAt = -Infinity;
  /** The newest frame that a relay has carried in place of the direct path. */
  private relayedNumber = 0;
  private readonly timer = new Timer(now => this.checkDirect(now));

  constructor(
    private readonly id: NodeId,
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly host: PathSelectorHost,
  ) {}

  get name(): State['name'] {
    return this.current.name;
  }

  /** The link that carries the stream. Undefined on the direct path. */
  get relay(): Peer | undefined {
    const { current } = this;
    return current.name === 'direct' ? undefined : current.relay;
  }

  get roundTripMs(): number {
    return this.delay.usualMs ?? this.host.expectedRoundTripMs(this.id);
  }

  /** Whether relays must be in the zones of the two ends. */
  get isConfined(): boolean {
    return this.zones === 'confined';
  }

  /** Whether the stream stays on its relay because the direct path loses many frames. */
  get isOnProbation(): boolean {
    return this.probation.isActive && this.roundTripMs <= MAX_PROBATION_STRETCH * this.directRoundTripMs;
  }

  /** Whether the direct path has just lost the stream, and may soon win it back. */
  get isContested(): boolean {
    return this.state.name === 'bypassed' && !this.isCutReported;
  }

  confine(): void {
    if (this.zones === 'any') this.zones = 'confined';
  }

  /** Allows relays in any zone until the direct path answers. */
  liftConfinement(): void {
    if (this.zones === 'confined') this.zones = 'lifted';
  }

  /** Whether the next frame of a relayed stream should take the direct path too. */
  isProbeDue(now: number): boolean {
    const { state } = this;
    if (state.name === 'direct') return false;
    return now - state.probedAt >= Math.min(MAX_PROBE_MS, this.probeIntervalMs(state, now));
  }

  recordProbe(now: number): void {
    const { state } = this;
    if (state.name === 'direct') return;
    if (state.name === 'relayed' && state.probes > 0) {
      this.probation.recordLostProbe();
      this.setState({ ...state, name: 'bypassed', since: now, probes: 1, probedAt: now });
      return;
    }
    state.probes++;
    state.probedAt = now;
  }

  /** @param lostNumber the frame that this one retransmits, or 0. */
  recordRelayed(number: number, lostNumber = 0): void {
    const { state, isOnProbation: wasOnProbation } = this;
    this.probation.recordRelayed(number, lostNumber);
    // The relay has failed, so the direct path gets its chance at once.
    if (wasOnProbation && !this.isOnProbation && state.name !== 'direct') state.probedAt = -Infinity;
    this.relayedNumber = number;
  }

  /** @param number the newest frame that has arrived on the direct path. */
  ackedDirectly(number: number, now: number): void {
    const { state } = this;
    this.confirmDirect();
    if (state.name !== 'direct') {
      const isLate = now - this.ackedAt > marginOf(this.roundTripMs);
      const hasLost = number < this.ackedNumber || (number === this.ackedNumber && isLate);
      if (state.probes > 0) this.probation.recordAnsweredProbe();
      const isWorse = hasLost || this.isOnProbation;
      this.setState(isWorse ? { ...state, name: 'relayed', since: now, probes: 0 } : DIRECT);
    }
    this.recordAck(number, now);
  }

  /** @param number the newest frame that has arrived on any path. */
  ackedVia(relay: Peer, number: number, now: number): void {
    if (!this.recordAck(number, now)) return;
    const { state } = this;
    if (state.name === 'direct') {
      // The frame left before the stream returned, so the direct path had no chance to be first.
      if (number <= this.relayedNumber) return;
      this.depart(relay, number, now);
    } else if (state.relay !== relay) {
      this.delay = new PathDelay();
      this.setState({ ...state, relay });
    }
    if (this.state.name === 'bypassed') this.reviewSilence(this.state, now);
  }

  /** A handshake has crossed the direct path. If the stream left that path for want of a session, it returns. */
  connected(peer: Peer): void {
    const { state } = this;
    this.confirmDirect();
    if (state.name === 'bypassed' && peer.connectedAt >= state.since && !this.isOnProbation) this.setState(DIRECT);
  }

  /** The stream was abandoned, and the next one numbers its frames anew. */
  reset(): void {
    this.setState(DIRECT);
    this.ackedNumber = 0;
    this.relayedNumber = 0;
    this.probation.reset();
    this.context.timers.cancel(this.timer);
  }

  private get directRoundTripMs(): number {
    return this.directDelay.usualMs ?? this.host.expectedRoundTripMs(this.id);
  }

  /** The state, after giving up a relay that is gone, no longer allowed, or no longer known to be quicker. */
  private get current(): State {
    const { state } = this;
    if (state.name === 'direct') return state;
    const isGone = this.peers.get(state.relay.id) !== state.relay;
    const isForbidden = this.isConfined && !this.host.relays.isWithinZones(state.relay, this.id);
    // Without a session, no probe could ever show that the direct path has become the quicker one.
    const isOutdated = state.name === 'relayed' && this.peers.get(this.id) === undefined;
    if (isGone || isForbidden || isOutdated) this.setState(DIRECT);
    return this.state;
  }

  private setState(state: State): void {
    const via = relayOf(state);
    const hasMoved = via !== relayOf(this.state);
    this.state = state;
    if (state.name === 'direct') this.delay = this.directDelay;
    if (!hasMoved) return;
    const way = via === undefined ? 'direct' : 'relay';
    this.context.options.onTransition?.({ subject: 'route', member: this.id, state: way, via });
  }

  /** Moves the stream off the direct path, because the relay's ack of that frame was first. */
  private depart(relay: Peer, number: number, now: number): void {
    // On a near path, a retransmission is as quick as a relay.
    const isStrikePossible = this.relayedNumber > 0 && this.directRoundTripMs > NEAR_MS;
    this.probation.recordFailover(isStrikePossible ? number - this.relayedNumber : Infinity);
    this.delay = new PathDelay();
    this.setState({ name: 'bypassed', relay, since: now, probes: 0, probedAt: -Infinity });
  }

  private probeIntervalMs({ name, since }: RelayState, now: number): number {
    if (name === 'bypassed') return MIN_PROBE_MS + (now - since) / 8;
    return this.isOnProbation ? this.roundTripMs + PROBATION_PROBE_MS : MAX_PROBE_MS;
  }

  /** Returns whether the ack is the first for its frame. */
  private recordAck(number: number, now: number): boolean {
    if (number <= this.ackedNumber) return false;
    this.ackedNumber = number;
    this.ackedAt = now;
    return true;
  }

  private confirmDirect(): void {
    if (this.zones === 'lifted') this.zones = 'confined';
    if (this.timer.isSet) this.context.timers.cancel(this.timer);
    this.reportCut(false);
  }

  private reviewSilence({ since, probes }: RelayState, now: number): void {
    this.context.timers.setEarlier(this.timer, Math.max(since + CHECK_AFTER_MS, now + CHECK_MS));
    const hasSession = this.peers.get(this.id) !== undefined;
    const isCut = hasSession ? now - since >= CUT_MS && probes >= CUT_PROBES : now - since >= CUT_WITHOUT_SESSION_MS;
    if (isCut) this.reportCut(true);
  }

  /** The member may have dropped the session, or the path may drop full datagrams only. */
  private checkDirect(now: number): void {
    const { state } = this;
    if (state.name !== 'bypassed') return;
    if (!this.isCutReported) this.host.probe(this.id, now);
    if (now - state.since >= DIAL_MS) this.host.dial(this.id, now);
    else this.peers.get(this.id)?.datagramSize.suspect(1, now);
  }

  private reportCut(isCut: boolean): void {
    if (isCut === this.isCutReported) return;
    this.isCutReported = isCut;
    if (this.reportsCut) this.context.events.push({ type: 'unicast_relayed', id: this.id, isCut });
  }
}

function relayOf(state: State): NodeId | undefined {
  return state.name === 'direct' ? undefined : state.relay.id;
}
