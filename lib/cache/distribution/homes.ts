import { LRUCache } from 'lru-cache';
import type { GwyhNode } from '../../runtime/index.js';
import { internalsOf } from '../../runtime/node-internals.js';
import { CACHE_NAMESPACE, type MemberId } from '../base/invalidation.js';
import { type Answer, decodePacket, encodePacket, type Packet, type Question } from './messages.js';

/** What a silent home costs a reader, ms. */
const ANSWER_TIMEOUT_MS = 100;
/** How long such a home is not asked, ms. */
const AVOID_MS = 5_000;
const MAX_AVOIDED = 1_000;

/** A value may take longer than an answer, because no reader waits for this request, ms. */
const TELL_TIMEOUT_MS = 1_000;

/** A slow database must not turn into a flood of requests. Further misses load for themselves. */
const MAX_OPEN_REQUESTS = 256;

/** Chooses the homes of keys, and sends them requests. */
export class Homes {
  private readonly avoidedUntil = new LRUCache<MemberId, number>({ max: MAX_AVOIDED });
  private openRequests = 0;

  constructor(
    private readonly node: GwyhNode,
    private readonly requestName: string,
  ) {}

  /** Undefined if there is no other replica to share with. */
  find(id: string): MemberId | undefined {
    return internalsOf(this.node).findReplicaByKey(CACHE_NAMESPACE, this.requestName, id);
  }

  /** Undefined if the home is avoided, or does not answer in time. The deadline is on the node's clock. */
  async ask(home: MemberId, question: Question, deadline: number): Promise<Packet<Answer> | undefined> {
    const { clock } = this.node;
    const isAvoided = clock.now() < (this.avoidedUntil.get(home) ?? -Infinity);
    if (isAvoided || this.openRequests >= MAX_OPEN_REQUESTS) return undefined;
    const timeoutMs = Math.min(ANSWER_TIMEOUT_MS, Math.max(1, Math.ceil(deadline - clock.now())));
    try {
      return decodePacket(await this.request(home, encodePacket(question), timeoutMs));
    } catch {
      // A healthy home may hold a question for longer than the reader had left.
      if (timeoutMs === ANSWER_TIMEOUT_MS) this.avoidedUntil.set(home, clock.now() + AVOID_MS);
      return undefined;
    }
  }

  /** If this fails, the lease expires. */
  tell(home: MemberId, payload: Uint8Array): void {
    this.request(home, payload, TELL_TIMEOUT_MS).catch(() => undefined);
  }

  private async request(member: MemberId, payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    this.openRequests++;
    try {
      const options = { namespace: CACHE_NAMESPACE, member, timeoutMs };
      return (await this.node.request(this.requestName, payload, options)).payload;
    } finally {
      this.openRequests--;
    }
  }
}
