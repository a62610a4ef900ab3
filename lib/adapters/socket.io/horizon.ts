import type { GwyhNode } from '../../index.js';
import type { Link } from './link.js';
import type { LastOperation } from './messages.js';
import { MAX_LAG_MS, type PacketLog } from './packet-log.js';
import type { Stored } from './session-store.js';

/**
 * Where this server's log begins: the last operation of each origin that it does not get. A session from another server
 * is complete only if that server had got so far.
 */
export class Horizon {
  /** `asking` lasts until the senders have told their last operations. */
  private state: 'alone' | 'asking' | 'known' | 'closed' = 'alone';
  private readonly origins = new Map<string, { id: number; sentAt: number }>();
  private readonly waiters = new Set<() => void>();
  private readonly removeListeners: (() => void)[];

  constructor(
    private readonly node: GwyhNode,
    private readonly link: Link,
    private readonly log: PacketLog,
    private readonly timeoutMs: number,
  ) {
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

  /** Whether the session's server and this one are known to have all operations between them. */
  admits(stored: Stored): boolean {
    return stored.source === undefined || (this.state === 'known' && !this.isBeyond(stored));
  }

  /** Whether an operation had yet to reach the session's server, and has not reached this one. */
  isBeyond({ source, ahead }: Stored): boolean {
    if (source === undefined) return false;
    for (const [origin, { id, sentAt }] of this.origins) {
      // By then, that server had either got the operation or recorded a gap.
      if (sentAt < source.takenAt - MAX_LAG_MS) continue;
      const lastId = Math.max(source.vector.get(origin) ?? 0, ahead.get(origin) ?? 0);
      if (lastId > 0 ? lastId < id : sentAt > source.startedAt) return true;
    }
    return false;
  }

  /** Resolves when the senders have answered, or at the deadline. */
  async waitUntilKnown(deadline: number): Promise<void> {
    if (this.state === 'alone') this.ask();
    if (this.state !== 'asking') return;
    await new Promise<void>(resolve => {
      const wake = (): void => {
        cancelTimer();
        this.waiters.delete(wake);
        resolve();
      };
      const cancelTimer = this.node.clock.schedule(deadline, wake);
      this.waiters.add(wake);
    });
  }

  close(): void {
    for (const remove of this.removeListeners) remove();
    this.end('closed');
  }

  /** Asks again while a sender is up and does not answer, until its earlier operations must have arrived everywhere. */
  private ask(until = this.node.clock.now() + MAX_LAG_MS): void {
    this.state = 'asking';
    this.link.askSenders(this.timeoutMs, {
      item: batch => [batch as LastOperation | LastOperation[]].flat().forEach(each => this.addReport(each)),
      end: error => {
        if (this.state !== 'asking') return;
        if (error?.name === 'GwyhTimeoutError' && this.node.clock.now() < until) this.ask(until);
        else this.end('known');
      },
    });
  }

  /** The operation may still arrive here, so a report is only an upper bound. */
  private addReport({ origin, id, ageMs }: LastOperation): void {
    if (this.log.hasOrigin(origin)) return;
    const sentAt = this.node.clock.now() - ageMs;
    const known = this.origins.get(origin);
    if (known === undefined || id > known.id) this.origins.set(origin, { id, sentAt });
    else if (id === known.id) known.sentAt = Math.min(known.sentAt, sentAt);
  }

  private end(state: 'known' | 'closed'): void {
    this.state = state;
    for (const wake of this.waiters) wake();
  }
}
