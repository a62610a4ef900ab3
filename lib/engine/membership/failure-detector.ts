import type { NodeId } from '../base/node-id.js';
import { type RandomFill, randomUint32 } from '../base/random.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { HeartbeatOptions } from '../context/engine-options.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peer } from '../peers/peer.js';
import type { LocalHealth } from './local-health.js';

/** Peers asked for an indirect probe (SWIM's k; 3 in memberlist). They distinguish a failed link from a failed node. */
export const HELPERS = 3;

/** Max rounds of indirect probes, since the first helpers may have failed too. */
export const ROUNDS = 2;

/** How long a helper probes, in detection times. */
export const INDIRECT_PROBE_RATIO = 0.3;

/** Max wait for helpers, in detection times. Must exceed `INDIRECT_PROBE_RATIO`, so that a nack arrives in time. */
export const VERDICT_RATIO = 0.4;

/**
 * Stall length after which a node refutes preemptively, in detection times. Peers suspect it after 0.5 at the earliest,
 * and timer lateness underestimates the stall. Lower values announce every long garbage collection; with higher ones
 * the node may stall again before it can refute.
 */
export const STALL_RATIO = 0.3;

/** Max probability that random loss explains a silence. Trades false positives against detection time. */
export const CHANCE_OF_SILENCE = 1e-4;

/** Bounds on the estimated answer rate. The max allows for unobserved loss; the min limits the tries to 19. */
const MAX_ANSWER_RATE = 0.95;
const MIN_ANSWER_RATE = 0.4;

/** Max concurrent probes. Other silent members are probed when they are next reported. */
export const MAX_FAILURE_PROBES = 256;

/**
 * Max unconfirmed suspicions that a node raises within `SUSPICION_WINDOW_MS`, as a fraction of the members. Keeps one
 * unhealthy node from suspecting the whole cluster (Consul issue 5567). The min count is needed because the ratio alone
 * would suppress real failures in a small cluster.
 */
export const UNCONFIRMED_SUSPICION_RATIO = 0.2;
export const MIN_UNCONFIRMED_SUSPICIONS = 3;
export const SUSPICION_WINDOW_MS = 30_000;

/** The detection time, ms: the base suspicion timeout, from which the other detection timeouts derive. */
export function detectionMs({ intervalMs, missed }: HeartbeatOptions): number {
  // `missed` may be a fraction.
  return Math.round(intervalMs * missed);
}

/** Consecutive unanswered heartbeats needed to rule out random loss at this answer rate. */
export function triesForVerdict(answerRate: number): number {
  const rate = Math.min(Math.max(answerRate, MIN_ANSWER_RATE), MAX_ANSWER_RATE);
  return Math.ceil(Math.log(CHANCE_OF_SILENCE) / Math.log(1 - rate));
}

/** One nack may be packet loss. With at most two helpers it is enough, because their answers can be lost too. */
const MIN_NACKS = 2;

interface ProbeResults {
  asked: number;
  /** Helpers that reached the member. */
  acks: number;
  /** Helpers that tried and did not. */
  nacks: number;
  /** Whether any other live member could act as a helper. */
  readonly hasOthers: boolean;
  readonly isSuspected: boolean;
}

/**
 * - `suspect`: the member appears to have failed.
 * - `unreachable`: a helper can reach it, but this node cannot.
 * - `local_fault`: too few helpers answered, so this node may be at fault.
 */
export type Verdict = 'suspect' | 'unreachable' | 'local_fault';

/** Judges a member that has been silent for long enough. */
export function judge({ asked, acks, nacks, hasOthers, isSuspected }: ProbeResults): Verdict {
  if (acks > 0) return 'unreachable';
  if (!hasOthers || isSuspected) return 'suspect';
  return nacks >= Math.max(1, Math.min(MIN_NACKS, asked - 1)) ? 'suspect' : 'local_fault';
}

export interface ProbeHost {
  /** Counts the live members, excluding the given one and this node. */
  othersThan(id: NodeId): number;
  isSuspected(id: NodeId): boolean;
  requestIndirectProbe(helper: Peer, id: NodeId, now: number): void;
  probeAnswered(helper: Peer, id: NodeId, isReached: boolean, now: number): void;
  /** Sends a heartbeat at once and repeats it until it is answered. */
  ping(peer: Peer, now: number): void;
  /** Starts a handshake, in case only the session was lost. Returns false if the member's address is unknown. */
  dial(id: NodeId, now: number): boolean;
  /** Looks for other helpers when no link answers. */
  seekOthers(now: number): void;
  /** Whether the member has answered a Hello since that time in a pending handshake. */
  isAnswering(id: NodeId, since: number): boolean;
  judged(id: NodeId, verdict: Verdict, now: number): void;
  /** Whether the member is live and has at most one suspecter. */
  isUnconfirmed(id: NodeId): boolean;
}

/** See `ProbeResults` for the counts. */
class Probe {
  asked = 0;
  acks = 0;
  nacks = 0;
  /** Helpers that have not answered yet. */
  readonly awaited = new Set<Peer>();
  round = 0;
  /** Nacks end the round no sooner than this: a helper may have begun earlier, for another node. */
  earliestVerdictAt = -Infinity;

  /** @param since when the silence began. */
  constructor(
    readonly id: NodeId,
    readonly since: number,
    readonly timer: Timer,
  ) {}
}

/** Judges silent members, as in SWIM. See "Failure detection" in docs/internals/protocol/membership.md. */
export class FailureDetector {
  private readonly probes = new Map<NodeId, Probe>();
  private raisedSuspicions: { id: NodeId; at: number }[] = [];

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly health: LocalHealth,
    private readonly host: ProbeHost,
  ) {}

  get size(): number {
    return this.probes.size;
  }

  /** Probes a member that has not answered since `since`. */
  startProbe(id: NodeId, since: number, now: number): void {
    if (this.probes.has(id) || this.probes.size >= MAX_FAILURE_PROBES) return;
    const fresh: Probe = new Probe(id, since, new Timer(at => this.decide(fresh, at)));
    this.probes.set(id, fresh);
    this.host.dial(id, now);
    this.startRound(fresh, now);
  }

  /** Ends the probe. Also called when the member proves to be alive, by a handshake or a refutation. */
  cancelProbe(id: NodeId): void {
    const known = this.probes.get(id);
    if (known === undefined) return;
    this.context.timers.cancel(known.timer);
    this.probes.delete(id);
  }

  /** Adds a new peer as a helper to probes that have too few responsive ones. */
  peerConnected(peer: Peer, now: number): void {
    for (const probe of this.probes.values()) {
      const { id, since, awaited } = probe;
      const isHelped = [...awaited].filter(helper => helper.lastReceivedAt > since).length >= HELPERS;
      if (id !== peer.id && !isHelped && !awaited.has(peer)) this.requestIndirectProbe(probe, peer, now);
    }
  }

  probeAnswered(helper: Peer, id: NodeId, isReached: boolean, now: number): void {
    const known = this.probes.get(id);
    if (known === undefined || !known.awaited.delete(helper)) return;
    if (isReached) known.acks++;
    else known.nacks++;
    // Without a session, the member needs the whole round to answer a second Hello.
    if (this.peers.get(id) !== undefined && this.judge(known) === 'suspect')
      this.context.timers.setEarlier(known.timer, Math.max(now, known.earliestVerdictAt));
  }

  private startRound(probe: Probe, now: number): void {
    probe.round++;
    const { id, since, awaited } = probe;
    const candidates = this.peers.links.filter(link => link.id !== id && !awaited.has(link));
    if (!this.peers.links.some(link => link.lastReceivedAt > since)) {
      for (const peer of this.peers.all()) if (!peer.isLink && peer.lastReceivedAt > since) candidates.push(peer);
      this.host.seekOthers(now);
    }
    const others = pickHelpers(candidates, since, this.context.options.random);
    // With too few new helpers, ask the earlier ones again: the request or answer may have been lost.
    const again = [...awaited].filter(({ isLink }) => isLink).slice(0, HELPERS - others.length);
    for (const helper of [...others, ...again]) this.requestIndirectProbe(probe, helper, now);
    const scaleMs = detectionMs(this.context.options.heartbeat) * this.health.factor(now);
    probe.earliestVerdictAt = now + INDIRECT_PROBE_RATIO * scaleMs;
    this.context.timers.set(probe.timer, now + VERDICT_RATIO * scaleMs);
  }

  private requestIndirectProbe(probe: Probe, helper: Peer, now: number): void {
    if (!probe.awaited.has(helper)) probe.asked++;
    probe.awaited.add(helper);
    this.host.requestIndirectProbe(helper, probe.id, now);
  }

  private judge({ id, asked, acks, nacks }: Probe): Verdict {
    const hasOthers = this.host.othersThan(id) > 0;
    return judge({ asked, acks, nacks, hasOthers, isSuspected: this.host.isSuspected(id) });
  }

  private decide(probe: Probe, now: number): void {
    const { timers } = this.context;
    const { id, since } = probe;
    if (now < this.health.graceUntil) return timers.set(probe.timer, this.health.graceUntil);
    const peer = this.peers.get(id);
    const isHeard = peer === undefined ? this.host.isAnswering(id, since) : peer.lastReceivedAt > since;
    // A peer that is no longer a link is expected to be silent.
    if (isHeard || peer?.isLink === false) return this.cancelProbe(id);
    // A lossy link needs more heartbeat retries before its silence is significant.
    if (peer !== undefined && peer.heartbeat.pings < triesForVerdict(peer.heartbeat.answerRate)) {
      return timers.set(probe.timer, now + RECHECK_MS);
    }
    const verdict = this.judge(probe);
    if (verdict === 'local_fault') {
      this.health.penalize(now);
      if (probe.round < ROUNDS) return this.startRound(probe, now);
    }
    this.cancelProbe(id);
    this.host.judged(id, verdict === 'suspect' && !this.maySuspect(id, now) ? 'local_fault' : verdict, now);
  }

  /** Records a suspicion, or returns false if too many are unconfirmed. */
  private maySuspect(id: NodeId, now: number): boolean {
    this.raisedSuspicions = this.raisedSuspicions.filter(
      past => past.at > now - SUSPICION_WINDOW_MS && this.host.isUnconfirmed(past.id),
    );
    const limit = Math.max(MIN_UNCONFIRMED_SUSPICIONS, UNCONFIRMED_SUSPICION_RATIO * this.host.othersThan(id));
    if (this.raisedSuspicions.length >= limit) {
      this.health.penalize(now);
      return false;
    }
    this.raisedSuspicions.push({ id, at: now });
    return true;
  }
}

/** Picks random helpers. Prefers peers heard from after `since`, because many nodes may have failed together. */
export function pickHelpers(candidates: Peer[], since: number, random: RandomFill): Peer[] {
  for (let i = candidates.length - 1; i > 0; i--) {
    const j = randomUint32(random) % (i + 1);
    [candidates[i], candidates[j]] = [candidates[j]!, candidates[i]!];
  }
  const living = candidates.filter(peer => peer.lastReceivedAt > since);
  return [...living, ...candidates.filter(peer => peer.lastReceivedAt <= since)].slice(0, HELPERS);
}

/** How often a probe that awaits more heartbeat retries is checked, ms. */
const RECHECK_MS = 150;
