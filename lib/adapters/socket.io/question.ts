import { type GwyhNode, GwyhRemoteError, GwyhTimeoutError } from '../../index.js';
import type { AnswerName, MemberId, OperationName } from './messages.js';

/** After this part of the timeout, suspect members are given up, so that a crash delays a call but does not fail it. */
const SUSPECT_SHARE = 0.9;

export interface QuestionObserver {
  item(value: unknown, from: MemberId): void;
  /** @param total the number of items that the other servers announced, without those that were given up. */
  end(error: Error | undefined, total: number): void;
}

/** Collects the other servers' answers to one operation, until each has answered or is gone. */
export class Question {
  /** The number of items that each member has yet to send. Infinity until it has sent its count. */
  private readonly remaining = new Map<MemberId, number>();
  /** Members that have items left. */
  private readonly awaited = new Set<MemberId>();
  private knowsServers = false;
  private total = 0;
  private error: Error | undefined;
  private cancelTimer: (() => void) | undefined;

  constructor(
    node: GwyhNode,
    private readonly name: OperationName,
    private readonly timeoutMs: number,
    private readonly observer: QuestionObserver,
  ) {
    const now = node.clock.now();
    this.cancelTimer = node.clock.schedule(now + SUSPECT_SHARE * timeoutMs, () => {
      this.cancelTimer = node.clock.schedule(now + timeoutMs, () => this.end(this.timeoutError()));
      for (const { id, state } of node.members()) if (state !== 'up') this.giveUp(id);
    });
  }

  /** Answers may arrive before the servers are known, and from others than these. */
  expect(servers: readonly MemberId[]): void {
    for (const id of servers) if (!this.remaining.has(id)) this.setRemaining(id, Infinity);
    this.knowsServers = true;
    this.endIfComplete();
  }

  hasCountOf(id: MemberId): boolean {
    return (this.remaining.get(id) ?? Infinity) < Infinity;
  }

  receive(from: MemberId, name: AnswerName, value: unknown): void {
    const remaining = this.remaining.get(from) ?? Infinity;
    if (name === 'count' && remaining === Infinity) {
      this.total += value as number;
      this.setRemaining(from, value as number);
    } else if (name !== 'count' && remaining > 0) {
      this.setRemaining(from, remaining - 1);
      if (name === 'item') this.observer.item(value, from);
      else this.error ??= new GwyhRemoteError(this.name, from, String(value));
    }
    this.endIfComplete();
  }

  giveUp(id: MemberId): void {
    if (this.hasCountOf(id)) this.total -= this.remaining.get(id)!;
    this.setRemaining(id, 0);
    this.endIfComplete();
  }

  end(error: Error | undefined): void {
    if (this.cancelTimer === undefined) return;
    this.cancelTimer();
    this.cancelTimer = undefined;
    this.observer.end(error, this.total);
  }

  private setRemaining(id: MemberId, count: number): void {
    this.remaining.set(id, count);
    if (count > 0) this.awaited.add(id);
    else this.awaited.delete(id);
  }

  private endIfComplete(): void {
    if (this.knowsServers && this.awaited.size === 0) this.end(this.error);
  }

  private timeoutError(): Error {
    const [member] = this.awaited;
    const problem = this.knowsServers
      ? `no complete answer within ${this.timeoutMs} ms. If that instance needs longer, raise "requestsTimeout".`
      : `this node has not joined its cluster within ${this.timeoutMs} ms. Await node.ready() first.`;
    return new GwyhTimeoutError(this.name, member, problem);
  }
}
