import { LRUCache } from 'lru-cache';
import type { GwyhNode, IncomingRequest } from '../../runtime/index.js';
import { maxLoads } from '../base/cache-options.js';
import type { MemberId } from '../base/invalidation.js';
import { type Moment, momentOf } from '../base/moment.js';
import type { BusClient } from '../bus/bus-client.js';
import type { EntryStore } from '../entries/entry-store.js';
import { type HeldValue, HeldValues } from './held-values.js';
import { ageOf, type Instant, instantOf } from './instant.js';
import { decodePacket, encodePacket, type Question } from './messages.js';

/** A reader hears from the home within this time even while a load runs, so that it can tell a silent home, ms. */
const POLL_MS = 50;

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
}

interface Waiter {
  readonly request: IncomingRequest;
  readonly arrival: Instant;
  readonly cancelTimer: () => void;
}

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
    if (lease?.since.sequence !== message.lease) return;
    if (message.type === 'renew') {
      lease.expiresAt = this.node.clock.now() + LEASE_MS;
      return;
    }
    this.leases.delete(message.id);
    const value = message.type === 'offer' ? { start: lease.start, header: message.header, body } : undefined;
    if (value !== undefined) this.values.set(message.id, value, lease.since, request.payload.length);
    for (const waiter of lease.waiters) {
      waiter.cancelTimer();
      waiter.request.end(answerWith(value, waiter.arrival));
    }
  }

  dropLeases(): void {
    this.leases.clear();
  }

  private serveFetch(request: IncomingRequest, { id, maxAgeMs }: Question & { type: 'fetch' }): void {
    const now = instantOf(this.node);
    const isYoungEnough = (start: Instant): boolean => ageOf(start, now).nodeMs < maxAgeMs;
    const value = this.values.get(id);
    if (value !== undefined && isYoungEnough(value.start)) return request.end(answerWith(value, now));
    const lease = this.leases.get(id);
    // A holder that asks again has given its load up, or calls from within it.
    const isLoading = lease !== undefined && now.nodeAt < lease.expiresAt && lease.holder !== request.from.id;
    if (isLoading && isYoungEnough(lease.start)) this.addWaiter(lease, request, now);
    else this.grant(id, request, now);
  }

  private grant(id: string, request: IncomingRequest, start: Instant): void {
    const since = momentOf(this.node.clock);
    this.leases.set(id, {
      holder: request.from.id,
      start,
      since,
      expiresAt: start.nodeAt + LEASE_MS,
      // A later load serves them too.
      waiters: this.leases.peek(id)?.waiters ?? new Set(),
    });
    request.end(encodePacket({ type: 'granted', lease: since.sequence }));
  }

  private addWaiter({ waiters }: Lease, request: IncomingRequest, arrival: Instant): void {
    const cancelTimer = this.node.clock.schedule(arrival.nodeAt + POLL_MS, () => {
      waiters.delete(waiter);
      request.end(encodePacket({ type: 'pending' }));
    });
    const waiter = { request, arrival, cancelTimer };
    waiters.add(waiter);
  }
}

function answerWith(value: HeldValue | undefined, arrival: Instant): Uint8Array {
  if (value === undefined) return encodePacket({ type: 'declined' });
  return encodePacket({ type: 'value', age: ageOf(value.start, arrival), header: value.header }, value.body);
}
