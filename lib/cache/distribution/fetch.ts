import type { LRUCache } from 'lru-cache';
import type { GwyhNode } from '../../runtime/index.js';
import type { Counters } from '../base/cache-stats.js';
import type { MemberId } from '../base/invalidation.js';
import type { Moment } from '../base/moment.js';
import type { BusClient } from '../bus/bus-client.js';
import { keyTag } from '../entries/dependencies.js';
import { lifetimeOf } from '../entries/entry-store.js';
import type { Entry } from '../entries/entry-table.js';
import type { LoadOutcome } from '../entries/outcome.js';
import type { Read } from '../entries/read.js';
import type { RecentInvalidations } from '../entries/recent-invalidations.js';
import type { Homes } from './homes.js';
import { type Instant, instantOf, roundUp, startOf } from './instant.js';
import { type Basis, encodePacket, type ValueHeader } from './messages.js';
import { MAX_WAIT_MS, OwnLease } from './own-lease.js';
import type { UnsharedLog, UnsharedReason } from './unshared-log.js';
import type { Validity } from './validity.js';
import { decodeValue, encodeValue } from './value-codec.js';

/** A larger value could take longer to arrive than a reader waits for its home. */
const MAX_VALUE_BYTES = 262_144;
/** An answer is longer than the offer of its value by less than this. */
const ANSWER_BYTES = 128;

export interface CacheParts {
  readonly node: GwyhNode;
  readonly client: BusClient;
  readonly recent: RecentInvalidations;
  readonly counters: Counters;
}

export interface FetchParts {
  readonly cache: CacheParts;
  readonly homes: Homes;
  readonly validity: Validity;
  readonly unshared: UnsharedLog;
  /** The keys whose last load gave nothing to share. Waiting for another replica's load would only delay them. */
  readonly localIds: LRUCache<string, true>;
}

/** What a load knows about its value beyond the entry. */
export interface LoadFacts {
  /** As in `Dependencies`. */
  readonly oldestAt: number;
  readonly handlerStartedAt: number | undefined;
}

/** One miss with `distribute`: asks the key's home, and offers it the value if this replica has had to load. */
export class Fetch {
  private readonly miss: Instant;
  /** Set while a loader runs whose value may be shared. The home has granted its lease before this time. */
  private loadStart: Instant | undefined;
  private lease: OwnLease | undefined;

  constructor(
    private readonly parts: FetchParts,
    private readonly read: Read,
    private readonly home: MemberId,
  ) {
    this.miss = instantOf(parts.cache.node);
  }

  /** Resolves with undefined if the caller must run its loader. */
  async run(since: Moment): Promise<LoadOutcome | undefined> {
    const { cache, localIds, unshared } = this.parts;
    const result = localIds.has(this.read.id) ? 'load' : await this.askHome(since);
    if (typeof result === 'object') {
      cache.counters.fetches!++;
      return result;
    }
    if (result === 'load') this.loadStart = instantOf(cache.node);
    else unshared.record(result, this.read);
    return undefined;
  }

  /** Call when the loader's value has been stored, before any reader can modify it. */
  offer(value: unknown, entry: Entry, facts: LoadFacts): void {
    const { read, loadStart: start } = this;
    if (start === undefined) return;
    const { cache, validity, localIds } = this.parts;
    const maxBytes = Math.min(MAX_VALUE_BYTES, cache.node.maxMessageBytes - ANSWER_BYTES);
    const encoded = encodeValue(value, read.revive, maxBytes);
    if (typeof encoded === 'string') return this.release(encoded);
    const header = this.describe(entry, facts, start, encoded.fingerprint);
    // The others would refuse it too, because of an old inner entry.
    const isNested = facts.oldestAt < this.miss.nodeAt;
    if (isNested && validity.judge(read.id, header, start, this.miss) === undefined) return this.release('too-old');
    const payload = encodePacket(
      { type: 'offer', id: read.id, lease: this.lease?.name.lease ?? 0, header },
      encoded.body,
    );
    if (payload.length > maxBytes) return this.release('size');
    this.loadStart = undefined;
    this.lease?.end(payload);
    localIds.delete(read.id);
  }

  /** Call when the load has ended or timed out. Does nothing after an offer. */
  release(reason: UnsharedReason = 'not-stored'): void {
    if (this.loadStart === undefined) return;
    this.loadStart = undefined;
    this.lease?.end();
    this.parts.localIds.set(this.read.id, true);
    this.parts.unshared.record(reason, this.read);
  }

  private async askHome(since: Moment): Promise<LoadOutcome | 'load' | UnsharedReason> {
    const { read, home, miss } = this;
    const { cache, homes, validity } = this.parts;
    const { node, client } = cache;
    // Nothing says which keys the missing invalidations name.
    if (client.freshness.isBehind) return 'too-old';
    // The other half of a timeout is left for the reader's own loader.
    const deadline = miss.nodeAt + Math.min(MAX_WAIT_MS, read.settings.loadTimeoutMs / 2);
    let earliestStart = validity.earliestStart([keyTag(read.id), ...read.tags], miss);
    for (let asked = miss; asked.nodeAt < deadline; asked = instantOf(node)) {
      const question = { type: 'fetch', id: read.id, maxAgeMs: asked.nodeAt - earliestStart } as const;
      const answer = await homes.ask(home, question, deadline);
      if (answer === undefined) return node.clock.now() < deadline ? 'home' : 'slow-load';
      const { message, body } = answer;
      if (message.type === 'pending') continue;
      if (message.type === 'granted') {
        this.lease = new OwnLease(node, homes, home, { id: read.id, lease: message.lease });
        return 'load';
      }
      if (message.type !== 'value') return 'not-stored';

      await client.whenInputHandled();
      client.flushIfThawed();
      if (client.freshness.isBehind) return 'too-old';
      const value = decodeValue({ body, fingerprint: message.header.fingerprint }, read.revive);
      if (value === undefined) return 'class';
      const header = this.applyOwnOptions(value, message.header);
      const outcome = header && this.accept(value, header, startOf(message.age, asked), since);
      if (outcome !== undefined) return outcome;
      // Only the value has shown all its tags. The second question asks for a load that begins after the miss.
      if (earliestStart === miss.nodeAt) return 'too-old';
      earliestStart = miss.nodeAt;
    }
    return 'slow-load';
  }

  /** The replica that has loaded may run other code, as in a deploy. Undefined if its value does not suit this read. */
  private applyOwnOptions(value: unknown, header: ValueHeader): ValueHeader | undefined {
    const { tags, computeTags, inherit, settings } = this.read;
    if (inherit && header.omitsInherited) return undefined;
    try {
      const own = {
        ...header.own,
        tags: [...new Set([...tags, ...(computeTags?.(value) ?? []), ...header.own.tags])],
        sourceLagMs: Math.max(settings.sourceLagMs, header.own.sourceLagMs),
      };
      const freshUntilMs = Math.min(header.freshUntilMs, header.loadedMs + lifetimeOf(value, settings));
      return { ...header, own, freshUntilMs };
    } catch {
      // If `tags` or `ttlOf` also throws for the reader's own value, the reader gets that error.
      return undefined;
    }
  }

  private accept(value: unknown, header: ValueHeader, start: Instant, since: Moment): LoadOutcome | undefined {
    const { id, settings } = this.read;
    const { own } = header;
    const deadlines = this.parts.validity.judge(id, header, start, this.miss);
    if (deadlines === undefined) return undefined;
    return {
      kind: 'value',
      value,
      tags: own.tags.concat(header.inherited.tags),
      ownTagCount: own.tags.length,
      since: { sequence: since.sequence, at: start.nodeAt + header.inherited.startedMs },
      ...deadlines,
      isPrivate: false,
      isExclusive: false,
      copy: settings.copy,
    };
  }

  private describe(entry: Entry, facts: LoadFacts, start: Instant, fingerprint: string): ValueHeader {
    const { inherit, settings } = this.read;
    const { oldestAt, handlerStartedAt = Infinity } = facts;
    const ownLoad: Omit<Basis, 'tags'> = {
      startedMs: 0,
      handlerStartedMs: handlerStartedAt - start.processAt,
      sourceLagMs: settings.sourceLagMs,
    };
    // Inner entries keep neither their handler nor their lag, so the worst is assumed.
    const innerLoads: Omit<Basis, 'tags'> = {
      startedMs: -roundUp(Math.max(0, start.nodeAt - oldestAt)),
      handlerStartedMs: -Infinity,
      sourceLagMs: this.parts.cache.client.bus.longestSourceLagMs,
    };
    // Without `inherit`, the entry's own tags also stand for what its loader has read.
    const omitsInherited = !inherit && oldestAt !== Infinity;
    return {
      fingerprint,
      own: { ...(omitsInherited ? innerLoads : ownLoad), tags: entry.tags.slice(0, entry.ownTagCount) },
      inherited: { ...innerLoads, tags: entry.tags.slice(entry.ownTagCount) },
      omitsInherited,
      loadedMs: performance.now() - start.processAt,
      freshUntilMs: entry.freshUntil - start.processAt,
      trustedUntilMs: entry.trustedUntil - start.nodeAt,
      recheckMs: entry.recheckAt - start.processAt,
    };
  }
}
