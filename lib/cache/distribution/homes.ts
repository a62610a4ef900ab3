import type { GwyhNode } from '../../runtime/index.js';
import { CACHE_NAMESPACE, type MemberId } from '../base/invalidation.js';
import { createMemberTable } from '../base/member-table.js';
import { decodePacket, encodePacket, type Packet } from '../base/packet.js';
import type { Answer, FetchQuestion } from './messages.js';

/** What a silent home costs a reader, ms. */
const ANSWER_TIMEOUT_MS = 100;
/** How long such a home is not asked, ms. */
const AVOID_MS = 5_000;

/** The timeout of a request that holds no reader up, ms. */
const BACKGROUND_TIMEOUT_MS = 1_000;

/** A slow database must not turn into a flood of requests. Further misses load for themselves. */
const MAX_OPEN_REQUESTS = 256;

type Purpose = 'race' | 'other';

/** Sends requests to the homes of keys. */
export class Homes {
  private readonly avoidedUntil = createMemberTable<number>();
  /** Races are counted apart, because they can last long, and must not keep new misses from asking. */
  private readonly openRequests = { race: 0, other: 0 };

  constructor(
    private readonly node: GwyhNode,
    private readonly requestName: string,
  ) {}

  /** Undefined if the home is avoided, or does not answer in time. The deadline is on the node's clock. */
  async ask(home: MemberId, question: FetchQuestion, deadline: number): Promise<Packet<Answer> | undefined> {
    const { clock } = this.node;
    if (!this.mayAsk(home, 'other')) return undefined;
    const timeoutMs = Math.min(ANSWER_TIMEOUT_MS, Math.max(1, Math.ceil(deadline - clock.now())));
    try {
      return decodePacket(await this.request(home, encodePacket(question), timeoutMs));
    } catch {
      // A healthy home may hold a question for longer than the reader had left.
      if (timeoutMs === ANSWER_TIMEOUT_MS) this.avoidedUntil.set(home, clock.now() + AVOID_MS);
      return undefined;
    }
  }

  /** Like `ask()`, for a reader whose own loader is running. */
  async askInRace(home: MemberId, question: FetchQuestion): Promise<Packet<Answer> | undefined> {
    if (!this.mayAsk(home, 'race')) return undefined;
    try {
      const payload = encodePacket({ ...question, isRacing: true });
      return decodePacket(await this.request(home, payload, BACKGROUND_TIMEOUT_MS, 'race'));
    } catch {
      return undefined;
    }
  }

  /** If this fails, the lease expires. */
  tell(home: MemberId, payload: Uint8Array): void {
    this.request(home, payload, BACKGROUND_TIMEOUT_MS).catch(() => undefined);
  }

  private mayAsk(home: MemberId, purpose: Purpose): boolean {
    const isAvoided = this.node.clock.now() < (this.avoidedUntil.get(home) ?? -Infinity);
    return !isAvoided && this.openRequests[purpose] < MAX_OPEN_REQUESTS;
  }

  private async request(
    member: MemberId,
    payload: Uint8Array,
    timeoutMs: number,
    purpose: Purpose = 'other',
  ): Promise<Uint8Array> {
    this.openRequests[purpose]++;
    try {
      const options = { namespace: CACHE_NAMESPACE, member, timeoutMs };
      return (await this.node.request(this.requestName, payload, options)).payload;
    } finally {
      this.openRequests[purpose]--;
    }
  }
}
