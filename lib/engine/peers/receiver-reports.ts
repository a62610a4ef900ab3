import type { EngineContext } from '../context/engine-context.js';
import { readReport, writeReport } from '../wire/link-frames.js';
import type { MessagePackReader } from '../wire/message-pack-reader.js';
import { Priority } from './outbox.js';
import type { Packet } from './packet.js';
import type { PeerTable } from './peer-table.js';
import type { Peer } from './peer.js';

/**
 * A peer counts as a sender, and shares the socket buffer, for this long after a report request, ms. A shorter time
 * makes windows fluctuate; a longer one keeps a lone sender's window small.
 */
export const ACTIVE_SENDER_MS = 1_000;

/** Interval for recounting active senders and rate-limited links, ms. */
const COUNT_MS = 50;

/** Sends and applies receiver reports. They are sent only on request, so quiet links carry none. */
export class ReceiverReports {
  private senders = 1;
  private limited = 1;
  private countedAt = -Infinity;

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
  ) {}

  onRequest(peer: Peer, { session, counter, waitedMs }: Packet, now: number): void {
    const isNew = now - peer.reportRequestedAt >= ACTIVE_SENDER_MS;
    peer.reportRequestedAt = now;
    this.count(isNew ? -Infinity : this.countedAt, now);
    const { writer, options, overload } = this.context;
    const capacity = options.receiveBufferBytes * overload.windowRatio(now);
    const window = Math.floor(capacity / this.senders);
    const counts = { session: session.index, counter, received: session.receivedCount };
    this.peers.send(peer, Priority.control, writeReport(writer, { ...counts, arrivedAt: now, window, waitedMs }));
  }

  /** `[16, session, counter, received, arrived, window, waited?]`, which has `length` elements and is read to its end. */
  onReport(peer: Peer, reader: MessagePackReader, length: number, now: number, waitedMs = 0): void {
    const report = readReport(reader, length);
    if (report === undefined) return;
    this.count(this.countedAt, now);
    if (!peer.flow.onReport(report.session, report, 1 / this.limited, now, waitedMs)) return;
    peer.datagramSize.reported(peer.flow.path.datagramsMissing, now);
    if (peer.runLimit.onReport(report.session, report, now)) {
      this.context.events.push({ type: 'runs_dropped', id: peer.id });
    }
    if (peer.outbox.isEmpty) return;
    // The report may have opened the window or raised the rate, so the timer is outdated.
    this.context.timers.cancel(peer.paced);
    this.peers.enqueue(peer);
  }

  private count(countedAt: number, now: number): void {
    if (now - countedAt < COUNT_MS) return;
    this.countedAt = now;
    let senders = 0;
    let limited = 0;
    for (const peer of this.peers.all()) {
      if (now - peer.reportRequestedAt < ACTIVE_SENDER_MS) senders++;
      if (now - peer.flow.limitedAt < COUNT_MS) limited++;
    }
    this.senders = Math.max(1, senders);
    this.limited = Math.max(1, limited);
  }
}
