import { Fifo } from '../../engine/index.js';
import type { HandlerScheduler, ReadyQueue } from '../handlers/scheduling/handler-scheduler.js';
import { REQUEST_OVERHEAD_BYTES } from '../messaging/messages.js';
import type { ServedRequest } from './served-request.js';

/** Their senders have no backpressure but this node's acks. So beyond this size, handlers block instead of losing messages. */
const MAX_BYTES = 16 * 1024 * 1024;

interface WaitingMessage {
  readonly message: ServedRequest;
  readonly since: number;
  /** Called once the message has started. */
  followers?: (() => void)[];
}

/** The one-way messages that wait for the event loop, in order of arrival. */
export class OneWayQueue implements ReadyQueue {
  debtMs = 0;
  private readonly waiting = new Fifo<WaitingMessage>();
  private bytes = 0;

  constructor(
    private readonly scheduler: HandlerScheduler,
    private readonly run: (message: ServedRequest) => void,
  ) {}

  /** Whether a further message has to wait. */
  get isBusy(): boolean {
    return this.waiting.length > 0 || !this.scheduler.isOpen;
  }

  get waitingSince(): number | undefined {
    return this.waiting.peek()?.since;
  }

  /** Requires `isBusy`. */
  add(message: ServedRequest, now: number): void {
    this.waiting.push({ message, since: now });
    this.bytes += bytesOf(message);
    this.scheduler.wait(this);
    while (this.bytes > MAX_BYTES) this.startNext();
  }

  /** Calls back after the messages that now wait, or at once if there are none. */
  afterWaiting(callback: () => void): void {
    const last = this.waiting.peekLast();
    if (last === undefined) return callback();
    last.followers ??= [];
    last.followers.push(callback);
  }

  startNext(): boolean {
    const next = this.waiting.shift();
    if (next === undefined) return false;
    this.bytes -= bytesOf(next.message);
    this.run(next.message);
    for (const follower of next.followers ?? []) follower();
    return this.waiting.length > 0;
  }

  /** For a node that closes. Their senders take them for delivered. */
  startAll(): void {
    while (this.waiting.length > 0) this.startNext();
  }
}

function bytesOf({ payload }: ServedRequest): number {
  return payload.length + REQUEST_OVERHEAD_BYTES;
}
