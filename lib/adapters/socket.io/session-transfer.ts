import type { GwyhNode } from '../../index.js';
import type { Answer, MemberId, OperationName } from './messages.js';
import type { QuestionObserver } from './question.js';

/** The operations of recovery have no namespace, so that servers without recovery ignore them. */
export const NO_NAMESPACE = '';

/** Room in a message for everything but a part of a snapshot, bytes. */
const PART_OVERHEAD = 200;

/** How long a fetch waits for a later state than the copy at hand, or for the next part of a handover, ms. */
const GRACE_MS = 1_000;
const POLL_MS = 50;

type Part = [index: number, count: number, bytes: Uint8Array];

export interface Link {
  tell(name: OperationName, namespace: string, args: unknown[], onError: (error: Error) => void): number;
  ask(name: OperationName, namespace: string, args: unknown[], timeoutMs: number, observer: QuestionObserver): void;
  readonly errors: { add(message: string): void };
}

/** Carries snapshots between servers, in parts that fit a message. */
export class SessionTransfer {
  private readonly handovers = new Map<MemberId, Uint8Array[]>();
  private lastHandoverAt = -Infinity;

  /** @param onSnapshot returns whether no other server can have a later state. */
  constructor(
    private readonly node: GwyhNode,
    private readonly link: Link,
    private readonly timeoutMs: number,
    private readonly onSnapshot: (snapshot: Uint8Array) => boolean,
  ) {}

  /** Asks all servers for a session. Resolves when no better answer is to be expected. */
  fetch(args: unknown[], hasCopy: () => boolean): Promise<void> {
    const { clock } = this.node;
    const startedAt = clock.now();
    const answers = new Map<MemberId, Uint8Array[]>();
    let [hasLatest, hasEnded] = [false, false];
    let cancelPoll: (() => void) | undefined;
    return new Promise(resolve => {
      const check = (): void => {
        const now = clock.now();
        const isDone = hasCopy()
          ? hasEnded || now >= startedAt + GRACE_MS
          : hasEnded && now >= this.lastHandoverAt + GRACE_MS;
        cancelPoll?.();
        if (hasLatest || isDone || now >= startedAt + this.timeoutMs) resolve();
        else cancelPoll = clock.schedule(now + POLL_MS, check);
      };
      this.link.ask('restoreSession', NO_NAMESPACE, args, this.timeoutMs, {
        item: (part, from) => {
          hasLatest ||= this.receivePart(answers, from, part as Part);
          check();
        },
        end() {
          hasEnded = true;
          check();
        },
      });
      check();
    });
  }

  answer(answer: Answer, snapshot: Uint8Array | undefined): void {
    const parts = snapshot ? this.split(snapshot, []) : [];
    answer.count(parts.length);
    for (const part of parts) answer.item(part);
  }

  handOver(snapshot: Uint8Array): void {
    // The empty first part arrives quickly, and makes returning clients wait for the rest.
    for (const part of this.split(snapshot, [new Uint8Array()])) {
      this.link.tell('handOver', NO_NAMESPACE, part, ({ message }) =>
        this.link.errors.add(`The sessions of this server's clients did not reach the other instances. ${message}`),
      );
    }
  }

  receiveHandover(from: MemberId, part: unknown[]): void {
    this.lastHandoverAt = this.node.clock.now();
    this.receivePart(this.handovers, from, part as Part);
  }

  dropAbandoned(isActive: (member: MemberId) => boolean): void {
    for (const from of this.handovers.keys()) if (!isActive(from)) this.handovers.delete(from);
  }

  private split(snapshot: Uint8Array, chunks: Uint8Array[]): Part[] {
    const size = this.node.maxMessageBytes - PART_OVERHEAD;
    for (let at = 0; at < snapshot.length; at += size) chunks.push(snapshot.subarray(at, at + size));
    return chunks.map((bytes, i) => [i, chunks.length, bytes]);
  }

  /** Returns the result of `onSnapshot`, or false while the snapshot is incomplete. */
  private receivePart(bySender: Map<MemberId, Uint8Array[]>, from: MemberId, [index, count, bytes]: Part): boolean {
    const parts = (index > 0 && bySender.get(from)) || [];
    bySender.delete(from);
    if (parts.length !== index) return false;
    if (parts.push(bytes) === count) return this.onSnapshot(Buffer.concat(parts));
    bySender.set(from, parts);
    return false;
  }
}
