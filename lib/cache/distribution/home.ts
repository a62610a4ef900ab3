import { LRUCache } from 'lru-cache';
import type { GwyhNode, IncomingRequest } from '../../runtime/index.js';
import { maxLoads } from '../base/cache-options.js';
import type { MemberId } from '../base/invalidation.js';
import { type Moment, momentOf } from '../base/moment.js';
import type { BusClient } from '../bus/bus-client.js';
import type { EntryStore } from '../entries/entry-store.js';
import { type HeldValue, HeldValues } from './held-values.js';
import { ageOf, type Instant, instantOf } from './instant.js';
import { decodePacket, encodePacket } from '../base/packet.js';
import type { FetchQuestion, Question } from './messages.js';

/** A reader hears from the home within this time even while a load runs, so that it can tell a silent home, ms. */
const POLL_MS = 50;
/** A silent home does not delay a reader whose own loader is running. */
const RACE_POLL_MS = 250;

/** The replica that loads renews its lease at this interval. After `LEASE_MS` without that, another one gets it. */
export const RENEW_MS = 200;
const LEASE_MS = 500;

/** The right of one replica to load a key for all. It is no lock: any replica may load for itself. */
interface Lease {
  readonly holder: MemberId;
  readonly start: Instant;
  /** Its sequence number names the lease, so that an offer to an earlier cache of this node fits none. */
  readonly since: Moment;
  expiresAt: number;
  readonly waiters: Set<Waiter>;
  /** The expired lease that this one has replaced. Its load may only be slow, and still end first. */
  readonly expired: Pick<Lease, 'start' | 'since'> | undefined;
}

/** Answers a question that has waited, with the value if the load has given one. */
type Waiter = (value: HeldValue | undefined) => void;

/** Answers for the keys whose home is this replica. It runs no loader, and so never waits for another home. */
export class Home {
  private readonly values: HeldValues;
  /** The newest lease of each key. */
  private readonly leases: LRUCache<string, Lease>;

  constructor(
    private readonly node: GwyhNode,
    private readonly client: BusClient,
    entries: EntryStore,
  ) {
    this.values = new HeldValues(entries);
    this.leases = new LRUCache({ maxSize: maxLoads(entries.settings), sizeCalculation: () => 1 });
  }

  serve(request: IncomingRequest): void {
    // The clocks of a suspended host may have stood still, which would make its values seem young.
    this.client.flushIfThawed();
    const { message, body } = decodePacket<Question>(request.payload);
    if (message.type === 'fetch') return this.serveFetch(request, message);
    request.end();
    const lease = this.leases.get(message.id);
    if (lease === undefined) return;
    const named = [lease, lease.expired].find(each => each?.since.sequence === message.lease);
    if (named !== undefined && message.type === 'offer') {
      const value = { start: named.start, header: message.header, body };
      this.values.set(message.id, value, named.since, request.payload.length);
      // If the waiters refused a slow load's value, they would also replace the newer lease.
      if (named === lease || this.values.get(message.id) === value) answerWaiters(lease, value);
    }
    if (named !== lease) return;
    if (message.type === 'release') answerWaiters(lease, undefined);
    if (message.type === 'renew') lease.expiresAt = this.node.clock.now() + LEASE_MS;
    else this.leases.delete(message.id);
  }

  dropLeases(): void {
    this.leases.clear();
  }

  private serveFetch(request: IncomingRequest, { id, maxAgeMs, isRacing }: FetchQuestion): void {
    const now = instantOf(this.node);
    const isYoungEnough = (start: Instant): boolean => ageOf(start, now).nodeMs < maxAgeMs;
    const value = this.values.get(id);
    if (value !== undefined && isYoungEnough(value.start)) return request.end(answerWith(value, now));
    const lease = this.leases.get(id);
    // A holder that asks again has given its load up, or calls from within it.
    const isSuitable = lease !== undefined && lease.holder !== request.from.id && isYoungEnough(lease.start);
    if (isRacing && isSuitable) this.addWaiter(lease, request, now, RACE_POLL_MS);
    else if (isRacing) request.end(answerWith(undefined, now));
    else if (isSuitable && now.nodeAt < lease.expiresAt) this.addWaiter(lease, request, now, POLL_MS);
    else this.grant(id, request, now);
  }

  private grant(id: string, request: IncomingRequest, start: Instant): void {
    const since = momentOf(this.node.clock);
    const previous = this.leases.peek(id);
    const hasExpired = previous !== undefined && start.nodeAt >= previous.expiresAt;
    // Each further reader would refuse the value too, and then ask for a lease of its own.
    this.values.delete(id);
    this.leases.set(id, {
      holder: request.from.id,
      start,
      since,
      expiresAt: start.nodeAt + LEASE_MS,
      // A later load serves them too.
      waiters: previous?.waiters ?? new Set(),
      expired: hasExpired ? { start: previous.start, since: previous.since } : undefined,
    });
    request.end(encodePacket({ type: 'granted', lease: since.sequence }));
  }

  private addWaiter({ waiters }: Lease, request: IncomingRequest, arrival: Instant, pollMs: number): void {
    const cancelTimer = this.node.clock.schedule(arrival.nodeAt + pollMs, () => {
      waiters.delete(waiter);
      request.end(encodePacket({ type: 'pending' }));
    });
    const waiter: Waiter = value => {
      cancelTimer();
      request.end(answerWith(value, arrival));
    };
    waiters.add(waiter);
  }
}

function answerWaiters({ waiters }: Lease, value: HeldValue | undefined): void {
  for (const answer of waiters) answer(value);
  waiters.clear();
}

function answerWith(value: HeldValue | undefined, arrival: Instant): Uint8Array {
  if (value === undefined) return encodePacket({ type: 'declined' });
  return encodePacket({ type: 'value', age: ageOf(value.start, arrival), header: value.header }, value.body);
}
