import { NEAR_MS, NEARNESS_WINDOW_MS } from '../../congestion/round-trip.js';
import type { EngineContext } from '../../context/engine-context.js';
import { usesBridges } from '../../context/engine-options.js';
import { Priority } from '../../peers/outbox.js';
import type { PeerTable } from '../../peers/peer-table.js';
import type { Peer } from '../../peers/peer.js';
import { restrictionOf, type Segment } from '../../wire/segment-frame.js';
import { NOTICE_ZONE } from '../message/own-messages.js';
import { FLOOD_SEGMENTS } from '../stream/large-message.js';
import type { OriginStream } from '../stream/origin-stream.js';
import type { LatestSegments } from './latest-segments.js';
import { LossWatch } from './loss-watch.js';
import { MAX_MEMBERS, type Mesh, MIN_MEMBERS } from './mesh.js';

/** Why a node floods its small segments, although its cluster is large enough to fan out. `findObstacle()` defines them. */
export const FLOOD_REASONS = ['size', 'bridges', 'version', 'loss', 'distance', 'connecting', 'quiet'] as const;

/** Between distant nodes a relay may be quicker, so this share of the links must be near. */
const NEAR_RATIO = 3 / 4;

/** A link that may be near is measured at this interval, ms. Its regular heartbeats would take a minute to prove it. */
const SAMPLE_MS = 2_000;

/** Origins may not know a newcomer yet, so it asks for relayed copies for this long, ms. */
const JOINING_MS = 5_000;

/** What an origin's copies may take, per ms and at once, with the headers of each. A faster stream is cheaper on a tree. */
const BYTES_PER_MS = 256;
const BURST_BYTES = 131_072;
const HEADER_BYTES = 100;

/** Sends each small segment from its origin to every member. See "Fan-out" in docs/internals/protocol/broadcast.md. */
export class FanOut {
  /** Whether this node fans its segments out, and needs no relayed copies of those that others fan out. */
  isActive = false;
  /** Whether this node has sent a segment that it could fan out. */
  private isOrigin = false;
  private joiningUntil = Infinity;
  /** When the budget will have paid for the copies of all own segments. */
  private paidAt = -Infinity;

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    readonly mesh: Mesh,
    readonly latest: LatestSegments,
    readonly loss = new LossWatch(context),
  ) {}

  /** Whether this node opens and renews a session with every member. */
  wantsSessions(now: number): boolean {
    return this.isActive && this.isOrigin && now < this.mesh.busyUntil;
  }

  /** Call after each answered heartbeat. Returns true if events flow, and the node has begun or ceased to need relayed copies. */
  review(now: number): boolean {
    const wasActive = this.isActive;
    if (this.peers.broadcastLinks.length > 0) this.joiningUntil = Math.min(this.joiningUntil, now + JOINING_MS);
    this.loss.review(now);
    this.mesh.review(now);
    this.isActive = this.findObstacle(now) === undefined;
    if (this.wantsSessions(now)) this.mesh.openSessions(now);
    return this.isActive !== wasActive && (wasActive ? this.latest.areRecent(now) : now < this.mesh.busyUntil);
  }

  /** Whether to measure a new link again soon, because its slow round trips vary, or include waits for the CPU. */
  needsSample({ roundTrip, connectedAt }: Peer, now: number): boolean {
    const isDue = now - connectedAt < NEARNESS_WINDOW_MS && now - roundTrip.lastAt >= SAMPLE_MS;
    const mayBeNear = Math.min(roundTrip.lastNetMs, roundTrip.minimumMs - 8 * roundTrip.deviationMs) < NEAR_MS;
    return (
      isDue && mayBeNear && !roundTrip.isNear && now < this.mesh.busyUntil && this.findObstacle(now) === 'distance'
    );
  }

  /** Call for each own frame. Returns false if it must be gossiped instead. */
  send(frame: Uint8Array, { count, span, zones }: Segment, stream: OriginStream, now: number): boolean {
    // A notice is the last resort where paths are cut.
    if (count > FLOOD_SEGMENTS || restrictionOf(zones) !== undefined || zones?.[0] === NOTICE_ZONE) return false;
    this.isOrigin = true;
    const recipients = this.isActive && this.charge(frame.length, now) ? this.mesh.recipients(now) : undefined;
    if (recipients === undefined) return false;
    const copy = this.latest.copyOf(frame);
    if (recipients.some(peer => peer.datagramSize.frameBytes < copy.length)) return false;
    for (const peer of recipients) {
      peer.keepSession();
      this.peers.send(peer, count > 1 ? Priority.bulk : Priority.event, copy, stream.lane);
    }
    this.context.counters.segmentsSent += span * recipients.length;
    return true;
  }

  /**
   * Another member has named a segment that was fanned out. Its copy may only wait for the origin's CPU. But an origin serves
   * all members before it begins the next segment, so if the copy before it has not come either, the path loses them.
   */
  segmentNamed(stream: OriginStream, sequence: number, now: number): void {
    if (sequence <= stream.named || now < this.joiningUntil) return;
    const isCut = stream.named > stream.fannedOut;
    stream.named = sequence;
    if (!isCut) return;
    this.loss.recordCut(now);
    // The origin may use a session that this node has dropped. Copies draw no answer, so it would never find out.
    this.mesh.dial(stream.id, now);
  }

  /** Adds a `latest` frame to a heartbeat or its reply. On a new session, that also asks the peer to keep it. */
  piggyback(peer: Peer, now: number): void {
    const hasDigest = peer.isLink && this.latest.areRecent(now);
    if (!peer.takesFanOut || !(hasDigest || this.wantsSessions(now))) return;
    peer.keepSession();
    this.peers.send(peer, Priority.control, this.latest.frame(hasDigest));
  }

  metrics(now: number): Record<string, number> {
    let current = this.findObstacle(now);
    if (this.isOrigin && !this.mesh.recipients(now)) current ??= now < this.mesh.busyUntil ? 'connecting' : 'quiet';
    return Object.fromEntries(FLOOD_REASONS.map(reason => [`flooding.${reason}`, Number(reason === current)]));
  }

  private findObstacle(now: number): (typeof FLOOD_REASONS)[number] | 'small' | undefined {
    const { hasOtherZones, broadcastLinks: links } = this.peers;
    if (this.mesh.size < MIN_MEMBERS) return 'small';
    if (this.mesh.size > MAX_MEMBERS) return 'size';
    if (hasOtherZones && usesBridges(this.context.options.strategy)) return 'bridges';
    if (this.mesh.hasOutdatedMember) return 'version';
    if (now < this.loss.lossyUntil) return 'loss';
    if (now < this.joiningUntil) return 'connecting';
    return links.filter(link => link.roundTrip.isNear).length < NEAR_RATIO * links.length ? 'distance' : undefined;
  }

  /** Returns whether the copies are within the budget. Those beyond it count too, so that a fast stream stays on its tree. */
  private charge(frameBytes: number, now: number): boolean {
    const owedBytes = Math.max(0, this.paidAt - now) * BYTES_PER_MS;
    const addedBytes = this.mesh.size * (frameBytes + HEADER_BYTES);
    this.paidAt = now + Math.min(2 * BURST_BYTES, owedBytes + addedBytes) / BYTES_PER_MS;
    return owedBytes < BURST_BYTES;
  }
}
