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
const MAX_OPEN_QUESTIONS = 256;

/** Sends requests to the homes of keys. */
export class Homes {
  private readonly avoidedUntil = createMemberTable<number>();
  /** Races are counted apart, because they can last long, and must not keep new misses from asking. */
  private readonly openQuestions = { race: 0, other: 0 };

  constructor(
    private readonly node: GwyhNode,
    private readonly requestName: string,
  ) {}

  /** Undefined if the home is avoided, or does not answer in time. The deadline is on the node's clock. */
  async ask(home: MemberId, question: FetchQuestion, deadline = Infinity): Promise<Packet<Answer> | undefined> {
    const { clock } = this.node;
    const purpose = question.isRacing ? 'race' : 'other';
    const isAvoided = clock.now() < (this.avoidedUntil.get(home) ?? -Infinity);
    if (isAvoided || this.openQuestions[purpose] >= MAX_OPEN_QUESTIONS) return undefined;
    const leftMs = Math.max(1, Math.ceil(deadline - clock.now()));
    const timeoutMs = question.isRacing ? BACKGROUND_TIMEOUT_MS : Math.min(ANSWER_TIMEOUT_MS, leftMs);
    this.openQuestions[purpose]++;
    try {
      return decodePacket(await this.request(home, encodePacket(question), timeoutMs));
    } catch {
      // A healthy home may hold a question for longer than the reader had left.
      if (timeoutMs === ANSWER_TIMEOUT_MS) this.avoidedUntil.set(home, clock.now() + AVOID_MS);
      return undefined;
    } finally {
      this.openQuestions[purpose]--;
    }
  }

  /** If this fails, the lease expires. */
  tell(home: MemberId, payload: Uint8Array): void {
    this.request(home, payload, BACKGROUND_TIMEOUT_MS).catch(() => undefined);
  }

  private async request(member: MemberId, payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const options = { namespace: CACHE_NAMESPACE, member, timeoutMs };
    return (await this.node.request(this.requestName, payload, options)).payload;
  }
}
