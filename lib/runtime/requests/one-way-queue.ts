import { Fifo } from '../../engine/index.js';
import type { HandlerScheduler, ReadyQueue } from '../handlers/scheduling/handler-scheduler.js';
import { REQUEST_OVERHEAD_BYTES } from '../messaging/messages.js';
import type { ServedRequest } from './served-request.js';

/** Their senders have no backpressure but this node's acks. So beyond this size, handlers block instead of losing messages. */
const MAX_BYTES = 16 * 1024 * 1024;

/** The one-way messages that wait for the event loop, in order of arrival. */
export class OneWayQueue implements ReadyQueue {
  debtMs = 0;
  private readonly waiting = new Fifo<{ readonly message: ServedRequest; readonly since: number }>();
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

  startNext(): boolean {
    const message = this.waiting.shift()?.message;
    if (message === undefined) return false;
    this.bytes -= bytesOf(message);
    this.run(message);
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
