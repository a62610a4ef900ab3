import type { GwyhNode } from '../../runtime/index.js';
import type { MemberId } from '../base/invalidation.js';
import { CLOCK_DRIFT } from '../base/moment.js';
import { PageWriter } from './pages.js';
import type { Row } from './row.js';

/** How long a call waits for a replica that does not answer, ms. Later calls do not wait until it has recovered. */
export const SILENCE_MS = 1_000;

/** The pause before a request that has failed is repeated, ms. */
export const RETRY_MS = 250;

/** A wait is counted in this many steps, so that a turn in which this process computes uses up only one. */
const WAIT_STEPS = 4;

/** Further rows wait, and then share pages. */
const MAX_PAGES_IN_FLIGHT = 8;

/** A replica can repeat a load that it lacks. So a load waits only this many ms, unless over `MAX_BACKLOG` rows are queued. */
const LOAD_WAIT_MS = 10;
const MAX_BACKLOG = 256;

export interface PeerLink {
  /** Sends a page, or with no bytes asks the replica to catch up. */
  request(name: 'push', member: MemberId, payload: Uint8Array): Promise<unknown>;
  /** Whether the member is still worth another attempt. */
  isAlive(member: MemberId): boolean;
}

interface QueuedRow {
  row: Row;
  readonly arrival: PromiseWithResolvers<void>;
}

/** Another replica of the store, and the changes that are on their way to it. */
export class Peer {
  /** Whether it had its own copy when it was last asked. */
  hasCopy = false;
  /** While this is set, no call waits for the replica. */
  isSilent = false;
  /** It may lack the rows from this time on, on the node's clock. If it is silent too, it is sent no more. */
  behindSince = Infinity;
  private readonly queue = new Map<string, QueuedRow>();
  private pagesInFlight = 0;
  private isReminding = false;
  /** Whether its last answer has taken longer than a load waits. */
  private isSlow = false;
  /** How far this node's clock is ahead of the replica's, judging by its quickest recent message. */
  private offset = { ms: Infinity, at: 0 };

  constructor(
    readonly id: MemberId,
    private readonly node: GwyhNode,
    private readonly link: PeerLink,
  ) {}

  /** Resolves when the replica has the row, or is silent. The time behind this node's own backlog is no silence. */
  send(row: Row): Promise<unknown> | undefined {
    if (this.isSilent && this.behindSince !== Infinity) return void this.fallBehind(row.since.at);
    const queued = this.queue.getOrInsertComputed(row.id, () => ({ row, arrival: Promise.withResolvers() }));
    queued.row = row;
    this.sendQueued();
    if (this.isSilent) return undefined;
    if (row.loadFormat === undefined || this.queue.size > MAX_BACKLOG) return queued.arrival.promise;
    if (this.isSlow) return undefined;
    return endsWithin(this.node, LOAD_WAIT_MS, queued.arrival.promise).then(isPrompt => {
      this.isSlow ||= !isPrompt;
    });
  }

  /** Has the replica ask for the rows from this time on. */
  fallBehind(since: number): void {
    this.behindSince = Math.min(this.behindSince, since);
    if (!this.isReminding) void this.remind();
  }

  /** Also refines the offset. Without that, a value that was held up by a pause would get its whole TTL again. */
  toOwnClock(sentAt: number): number {
    const now = this.node.clock.now();
    this.offset = { ms: Math.min(now - sentAt, this.offset.ms + (now - this.offset.at) * CLOCK_DRIFT), at: now };
    return sentAt + this.offset.ms;
  }

  /** The replica serves again. It may have been suspended, which stops its clock. */
  recoverFromPause(): void {
    this.isSilent = false;
    this.offset = { ms: Infinity, at: 0 };
  }

  sendQueued(maxPagesInFlight = MAX_PAGES_IN_FLIGHT): void {
    while (this.queue.size > 0 && this.pagesInFlight < maxPagesInFlight) {
      const page = new PageWriter(this.node);
      const arrivals: QueuedRow['arrival'][] = [];
      for (const [id, { row, arrival }] of this.queue) {
        if (!page.add(row)) break;
        arrivals.push(arrival);
        this.queue.delete(id);
      }
      void this.sendPage(page, arrivals);
    }
  }

  private async sendPage(page: PageWriter, arrivals: readonly QueuedRow['arrival'][]): Promise<void> {
    this.pagesInFlight++;
    const delivery = this.push(page.encode());
    const isPrompt = (await endsWithin(this.node, SILENCE_MS, delivery)) && (await delivery);
    if (!isPrompt) this.fallSilent();
    for (const { resolve } of arrivals) resolve();
    if (!(await delivery)) this.giveUp(page.rows);
    this.pagesInFlight--;
    this.sendQueued();
  }

  /** No call waits any longer for the queued rows. */
  private fallSilent(): void {
    this.isSilent = true;
    for (const { arrival } of this.queue.values()) arrival.resolve();
  }

  private giveUp(undelivered: readonly Row[]): void {
    this.fallSilent();
    for (const { since } of undelivered) this.fallBehind(since.at);
    for (const { row } of this.queue.values()) this.fallBehind(row.since.at);
    this.queue.clear();
  }

  private async remind(): Promise<void> {
    this.isReminding = true;
    // The replica may be asking at this moment.
    await pause(this.node, 0);
    while (this.behindSince !== Infinity && this.link.isAlive(this.id)) {
      await this.push(new Uint8Array());
      if (this.behindSince !== Infinity) await pause(this.node, RETRY_MS);
    }
    this.isReminding = false;
  }

  private async push(payload: Uint8Array): Promise<boolean> {
    const { clock } = this.node;
    const sentAt = clock.now();
    try {
      await this.link.request('push', this.id, payload);
      this.isSlow = clock.now() - sentAt > LOAD_WAIT_MS;
      if (clock.now() - sentAt < SILENCE_MS && this.queue.size === 0) this.isSilent = false;
      return true;
    } catch {
      return false;
    }
  }
}

export function pause({ clock }: GwyhNode, ms: number): Promise<void> {
  return new Promise(resolve => void clock.schedule(clock.now() + ms, resolve));
}

/** Resolves with whether the work has ended in time. */
export function endsWithin({ clock }: GwyhNode, ms: number, work: Promise<unknown>): Promise<boolean> {
  return new Promise(resolve => {
    let cancel: () => void;
    const wait = (steps: number): void => {
      if (steps === 0) return resolve(false);
      cancel = clock.schedule(clock.now() + ms / WAIT_STEPS, () => wait(steps - 1));
    };
    wait(WAIT_STEPS);
    void work.then(() => {
      cancel();
      resolve(true);
    });
  });
}
