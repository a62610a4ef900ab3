import type { GwyhNode } from '../../index.js';
import type { Link } from './link.js';
import type { LastOperation } from './messages.js';
import { MAX_LAG_MS, type PacketLog } from './packet-log.js';
import type { LogPeriod, Stored } from './session-store.js';
import { Waits } from './waits.js';

/** The pause before the senders are asked again after a failure, ms. */
const RETRY_MS = 250;

/**
 * Where this server's log begins: the last operation of each origin that it does not get. A session from another server
 * is complete only if that server had got so far.
 */
export class Horizon {
  /** `asking` lasts until the senders have told their last operations. */
  private state: 'alone' | 'asking' | 'known' | 'closed' = 'alone';
  private readonly origins = new Map<string, { id: number; sentAt: number }>();
  private readonly waits: Waits;
  private readonly removeListeners: (() => void)[];
  private cancelRetry: (() => void) | undefined;

  constructor(
    private readonly node: GwyhNode,
    private readonly link: Link,
    private readonly log: PacketLog,
    private readonly timeoutMs: number,
  ) {
    this.waits = new Waits(node);
    const askIfJoined = (): void => {
      if (this.state === 'alone' && node.isReady && node.members().length > 0) this.ask();
    };
    this.removeListeners = [node.on('ready', askIfJoined), node.on('up', askIfJoined)];
    askIfJoined();
  }

  /** The first operation of an origin shows exactly where the log begins. */
  setFloor(origin: string, id: number, sentAt: number): void {
    if (id > 0) this.origins.set(origin, { id, sentAt });
    else this.origins.delete(origin);
  }

  /** An operation may still arrive here, so a report is only an upper bound. */
  addReports(reports: LastOperation | LastOperation[]): void {
    for (const { origin, id, ageMs } of [reports].flat()) {
      if (this.log.hasOrigin(origin)) continue;
      const sentAt = this.node.clock.now() - ageMs;
      const known = this.origins.get(origin);
      if (known === undefined || id > known.id) this.origins.set(origin, { id, sentAt });
      else if (id === known.id) known.sentAt = Math.min(known.sentAt, sentAt);
    }
  }

  /** Whether the session's server and this one are known to have all operations between them. */
  admits(stored: Stored): boolean {
    return stored.source === undefined || (this.state === 'known' && !this.isBeyond(stored));
  }

  /** Whether an operation had yet to reach the session's server, and has not reached this one. */
  isBeyond({ source, ahead }: Stored): boolean {
    if (source === undefined) return false;
    for (const [origin, { id, sentAt }] of this.origins) {
      const lastId = Math.max(source.vector.get(origin) ?? 0, ahead.get(origin) ?? 0);
      if (lastId > 0 ? lastId < id && mayBeInTransit(sentAt, source) : wasDue(sentAt, source)) return true;
    }
    return false;
  }

  /** Resolves when the senders have answered, or at the deadline. */
  async waitUntilKnown(deadline: number): Promise<void> {
    if (this.state === 'alone') this.ask();
    if (this.state === 'asking') await this.waits.until(deadline);
  }

  close(): void {
    for (const remove of this.removeListeners) remove();
    this.cancelRetry?.();
    this.end('closed');
  }

  /** Asks until every sender has answered, or until their earlier operations must have arrived everywhere. */
  private ask(until = this.node.clock.now() + MAX_LAG_MS): void {
    const { clock } = this.node;
    this.state = 'asking';
    this.addReports(this.link.ownLastOperation());
    this.link.askSenders(this.timeoutMs, error => {
      if (this.state !== 'asking') return;
      if (error === undefined || clock.now() >= until) this.end('known');
      else if (this.node.isClosed) this.end('closed');
      else this.cancelRetry = clock.schedule(clock.now() + RETRY_MS, () => this.ask(until));
    });
  }

  private end(state: 'known' | 'closed'): void {
    this.state = state;
    this.waits.endAll();
  }
}

/** Whether a server that had nothing of an origin was still to get the operation that was sent at this time. */
export function wasDue(sentAt: number, period: LogPeriod): boolean {
  return sentAt > period.startedAt && mayBeInTransit(sentAt, period);
}

/** For an older operation, the server had either got it or recorded a gap. */
function mayBeInTransit(sentAt: number, { takenAt }: LogPeriod): boolean {
  return sentAt >= takenAt - MAX_LAG_MS;
}
