import type { NodeId } from '../base/node-id.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import { Priority } from '../peers/outbox.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peer } from '../peers/peer.js';
import type { MessagePackReader } from '../wire/message-pack-reader.js';
import { detectionMs, INDIRECT_PROBE_RATIO, type ProbeHost } from './failure-detector.js';
import type { LocalHealth } from './local-health.js';
import { readProbeResult, writeProbeRequest, writeProbeResult } from '../wire/probe-frames.js';

/** Max concurrent probes for other nodes. Further requests are dropped: the requester has other helpers. */
export const MAX_INDIRECT_PROBES = 64;

/** Max requesters per probe. All links of a failed member may ask at once. */
export const MAX_REQUESTERS = 32;

interface IndirectProbe {
  /** Time of the first request. */
  readonly since: number;
  readonly requesters: Set<Peer>;
  readonly timer: Timer;
}

/** Probes members on behalf of other nodes and reports the result (SWIM's ping-req, with Lifeguard's nack). */
export class IndirectProbes {
  private readonly running = new Map<NodeId, IndirectProbe>();

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly health: LocalHealth,
    private readonly host: ProbeHost,
  ) {}

  get size(): number {
    return this.running.size;
  }

  request(helper: Peer, id: NodeId): void {
    this.peers.send(helper, Priority.control, writeProbeRequest(this.context.writer, id));
  }

  onRequest(requester: Peer, reader: MessagePackReader, now: number): void {
    const id = reader.nodeId();
    if (reader.failed) return;
    if (id === this.context.options.id) return this.answer(requester, id, true);
    const known = this.running.get(id);
    if (known !== undefined) {
      if (known.requesters.size < MAX_REQUESTERS) known.requesters.add(requester);
      return;
    }
    if (this.running.size >= MAX_INDIRECT_PROBES) return this.context.counters.drop('probe_refused');
    const peer = this.peers.get(id);
    if (peer !== undefined) {
      peer.isProbed = true;
      this.host.ping(peer, now);
    } else if (!this.host.dial(id, now)) return this.context.counters.drop('probe_refused');
    const timer = new Timer(at => this.failed(id, at));
    this.running.set(id, { since: now, requesters: new Set([requester]), timer });
    this.context.timers.set(timer, now + INDIRECT_PROBE_RATIO * detectionMs(this.context.options.heartbeat));
  }

  onResult(helper: Peer, reader: MessagePackReader, now: number): void {
    const result = readProbeResult(reader);
    if (result !== undefined) this.host.probeAnswered(helper, result.id, result.isReached, now);
  }

  /** Acks the pending probe of a member that has responded. */
  reached(id: NodeId): void {
    const probe = this.running.get(id);
    if (probe === undefined) return;
    this.context.timers.cancel(probe.timer);
    this.conclude(id, probe, true);
  }

  private failed(id: NodeId, now: number): void {
    const probe = this.running.get(id)!;
    // After a local stall the reply may still be unread, so send no result.
    if (now < this.health.graceUntil) probe.requesters.clear();
    this.conclude(id, probe, this.host.isAnswering(id, probe.since));
  }

  private conclude(id: NodeId, { requesters }: IndirectProbe, isReached: boolean): void {
    this.running.delete(id);
    const peer = this.peers.get(id);
    if (peer !== undefined) peer.isProbed = false;
    for (const requester of requesters)
      if (this.peers.get(requester.id) === requester) this.answer(requester, id, isReached);
  }

  private answer(requester: Peer, id: NodeId, isReached: boolean): void {
    this.peers.send(requester, Priority.control, writeProbeResult(this.context.writer, id, isReached));
  }
}
