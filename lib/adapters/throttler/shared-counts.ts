import type { GwyhChannel, GwyhNode, NodeId } from '../../index.js';
import { ErrorLog } from '../error-log.js';
import { CatchUp } from './catch-up.js';
import { ClockOffsets } from './clock-offsets.js';
import type { Count, Hit } from './count.js';
import { CountTable } from './count-table.js';

/** A count with some of its hits. Receiving it again, or out of order, does no harm. */
type Update = [key: string, limit: number, windowEnd: number, blockEnd: number, hits: Hit[]];

/** Sent as JSON. Its times are on the sender's clock. */
type Message = [sentAt: number, updates: Update[]];

/** A page holds about this many characters, of updates with at most this many hits. */
const PAGE_LENGTH = 16_384;
const HITS_PER_UPDATE = 8;

/** Keeps a node's counts in step with those of its service's other replicas. */
export class SharedCounts {
  readonly table: CountTable;
  private readonly channel: GwyhChannel;
  readonly catchUp: CatchUp;
  private readonly offsets = new ClockOffsets();
  private readonly errors: ErrorLog;
  private lastHitId: number;
  private pending: Update[] = [];
  /** Whether hits were counted while the node had no cluster. */
  private hasUnsent = false;

  /** @param name of the channel, and of the request for all counts. */
  constructor(
    private readonly node: GwyhNode,
    name: string,
  ) {
    // Node ids are random, so each replica numbers its hits in a range of its own.
    this.lastHitId = Number.parseInt(node.id.slice(-12), 16);
    this.errors = new ErrorLog(node, 'warn', 'warnings of this kind');
    this.table = new CountTable(() =>
      this.errors.add(
        'GWYH_THROTTLER_FULL',
        `The throttler's counts have outgrown ${this.table.maxBytes} bytes, so the oldest were forgotten. Raise "maxBytes".`,
      ),
    );
    this.catchUp = new CatchUp(node, name, {
      pages: () => this.paginate(this.allUpdates()),
      receive: (page, from) => this.receive(page, from),
    });
    this.channel = node.channel(name, {
      ordered: false,
      onMissed: ({ reason, origin }) => reason === 'lost' && this.catchUp.start(origin?.id),
    });
    this.channel.onBroadcast((payload, { origin }) => this.receive(payload, origin.id));
    node.on('ready', () => this.join());
    if (node.isReady) this.join();
  }

  now(): number {
    return Math.floor(this.node.clock.now());
  }

  /** Counts a hit, and tells the replicas. Far from the limit, the hits of a turn leave together, after their responses. */
  addHit(count: Count, expiresAt: number): void {
    this.lastHitId++;
    const hit: Hit = [this.lastHitId, expiresAt];
    count.add(hit);
    this.pending.push(updateOf(count, [hit]));
    if (count.isNearLimit) this.sendPending();
    else if (this.pending.length === 1) this.node.clock.endOfTurn(() => this.sendPending());
  }

  private sendPending(): void {
    const { pending } = this;
    if (pending.length === 0) return;
    this.pending = [];
    if (this.node.isReady) void this.broadcast(pending);
    else this.hasUnsent = true;
  }

  private join(): void {
    if (this.hasUnsent) void this.broadcast(this.allUpdates());
    this.hasUnsent = false;
    this.catchUp.start();
  }

  private async broadcast(updates: Iterable<Update>): Promise<void> {
    try {
      for (const page of this.paginate(updates)) await this.channel.broadcast(page);
    } catch (error) {
      if (this.node.isClosed) return;
      this.errors.add('GWYH_EVENT_NOT_SENT', `The throttler's hits were not sent. ${(error as Error).message}`);
    }
  }

  private receive(payload: Uint8Array, from: NodeId): void {
    const [sentAt, updates] = JSON.parse(Buffer.from(payload).toString()) as Message;
    const now = this.now();
    const offset = this.offsets.measure(from, sentAt, now);
    for (const [key, limit, windowEnd, blockEnd, hits] of updates) {
      this.table.update(key, now, count => {
        count.limit = limit;
        if (count.windowEnd <= now) count.windowEnd = windowEnd + offset;
        for (const [id, expiresAt] of hits) count.add([id, expiresAt + offset]);
        if (blockEnd === 0) return;
        if (blockEnd + offset > now) count.blockEnd = Math.max(count.blockEnd, blockEnd + offset);
        // The block has ended on its way here. That clears the hits which led to it, and no later ones.
        else count.dropHits(Math.max(...hits.map(([, expiresAt]) => expiresAt + offset)));
      });
    }
  }

  /** Blocked callers come first, in case this replica stops before the last page. */
  private *allUpdates(): Generator<Update> {
    for (const count of this.table.list(this.now()).toReversed()) {
      const hits = [...count.hits];
      do yield updateOf(count, hits.splice(-HITS_PER_UPDATE));
      while (hits.length > 0);
    }
  }

  private *paginate(updates: Iterable<Update>): Generator<Uint8Array> {
    const maxLength = Math.min(PAGE_LENGTH, this.node.maxMessageBytes / 4);
    let page: Update[] = [];
    let length = 0;
    for (const update of updates) {
      if (length >= maxLength) {
        yield this.encode(page);
        page = [];
        length = 0;
      }
      page.push(update);
      length += JSON.stringify(update).length;
    }
    yield this.encode(page);
  }

  private encode(updates: Update[]): Uint8Array {
    return Buffer.from(JSON.stringify([this.now(), updates] satisfies Message));
  }
}

function updateOf({ key, limit, windowEnd, blockEnd }: Count, hits: Hit[]): Update {
  return [key, limit, windowEnd, blockEnd, hits];
}
