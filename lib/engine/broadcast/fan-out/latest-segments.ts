import { MAX_FRAME_BYTES } from '../../base/limits.js';
import { recordHash } from '../../base/member.js';
import type { EngineContext } from '../../context/engine-context.js';
import type { MemberTable } from '../../membership/member-table.js';
import type { Peer } from '../../peers/peer.js';
import { Frame } from '../../wire/frame.js';
import { FANNED_OUT, HOPS_OFFSET } from '../../wire/segment-frame.js';
import type { OriginStream } from '../stream/origin-stream.js';
import type { Streams } from '../stream/streams.js';

/** Heartbeats name the last segments for this long, ms. */
const RECENT_MS = 30_000;

const NO_DIGEST = 0;

/** Reveals lost copies at little cost. See "Finding a lost copy" in docs/internals/protocol/broadcast.md. */
export class LatestSegments {
  /** The newest first. */
  private streamsNamed: readonly OriginStream[] = [];
  private arrivedAt = -Infinity;

  constructor(
    private readonly context: EngineContext,
    private readonly members: MemberTable,
    private readonly streams: Streams,
  ) {}

  areRecent(now: number): boolean {
    return now - this.arrivedAt < RECENT_MS;
  }

  /** A new segment of the stream was fanned out, by this node or another. */
  arrived(stream: OriginStream, now: number): void {
    if (stream !== this.streamsNamed[0]) this.streamsNamed = [stream, ...this.streamsNamed.slice(0, 1)];
    stream.fannedOutAt = now;
    this.arrivedAt = now;
  }

  frame(hasDigest: boolean): Uint8Array {
    const segments = this.streamsNamed.flatMap(({ tag, fannedOut }) => [tag, fannedOut]);
    return this.context.writer.frame([Frame.latest, hasDigest ? this.digest() : NO_DIGEST, ...segments]);
  }

  /** An own frame as it is fanned out: marked, and followed by a `latest` frame if that fits. */
  copyOf(frame: Uint8Array): Uint8Array {
    const latest = this.frame(false);
    const { writer } = this.context;
    writer.reset();
    writer.raw(frame);
    if (frame.length + latest.length <= MAX_FRAME_BYTES) writer.raw(latest);
    const copy = writer.take();
    copy[HOPS_OFFSET] = FANNED_OUT;
    return copy;
  }

  /** Call after a link's heartbeat or reply. Returns the streams whose positions it must be sent. */
  takeUntold(peer: Peer, now: number): OriginStream[] {
    const { toldAt } = peer;
    if (this.arrivedAt < toldAt) return [];
    const hasAgreed = peer.streamsDigest !== NO_DIGEST && peer.streamsDigest === this.digest();
    peer.toldAt = now;
    // The digest leaves out the members that have departed.
    const isCovered = ({ id, isOwn }: OriginStream): boolean => hasAgreed && (isOwn || this.members.isLive(id));
    return [...this.streams.table].filter(stream => stream.fannedOutAt >= toldAt && !isCovered(stream));
  }

  /** How far the streams of the live members have arrived without a gap. */
  private digest(): number {
    const { own, table, positions } = this.streams;
    let digest = own.newest === 0 ? 0 : recordHash(own.id, own.newest);
    for (const { id } of this.members.live) {
      const sequence = table.get(id)?.window.settled ?? positions.get(id)?.highest ?? 0;
      if (sequence > 0) digest ^= recordHash(id, sequence);
    }
    return digest >>> 0;
  }
}
