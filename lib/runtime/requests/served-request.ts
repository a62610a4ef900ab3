import { format } from 'node:util';
import { cutText, runInCleanContext } from '../../shared/index.js';
import { encodeSizes, isBytes, Kind, NO_BYTES } from '../messaging/messages.js';
import type { IncomingRequest, MemberIdentity } from '../messaging/request-types.js';
import type { Registration } from '../routing/directory/own-handlers.js';
import { callListener, type RequestParts } from './call.js';

/** Fits the smallest `maxMessageBytes`. */
const MAX_ERROR_BYTES = 1_024;

/** What a request needs from its server. */
export interface ReplySink {
  readonly parts: Pick<RequestParts, 'onListenerError' | 'settings'>;
  readonly replies: {
    admits(request: ServedRequest, bytes: number): boolean;
    isWritable(request: ServedRequest): boolean;
    whenWritable(request: ServedRequest): Promise<void>;
  };
  send(request: ServedRequest, kind: number, body: Uint8Array): void;
  charge(request: ServedRequest, bytes: number): void;
  remove(request: ServedRequest): void;
}

export class ServedRequest implements IncomingRequest {
  isCancelled = false;
  isOver = false;
  /** Whether the handler's promise is pending. */
  isAwaited = false;
  /** Whether it counts against its handler's `concurrency`, and whether that handler was called. */
  holdsSlot = false;
  hasStarted = false;
  /** Keep-alive intervals since the caller last confirmed the request. */
  silentIntervals = 0;
  hasReplied = false;
  /** Whether it ended with an error. A layer that encodes errors as replies sets it before `end()`. */
  hasFailed = false;
  /** When its handler was called, on the node's clock. */
  startedAt: number | undefined;
  /** What it counts against the memory limit, and the room that is set aside for its reply. */
  heldBytes = 0;
  reservedBytes = 0;
  // Private at run time too: handlers may log a request, and the sink leads to the session keys.
  readonly #sink: ReplySink;
  #listeners: (() => void)[] | undefined;
  #controller: AbortController | undefined;

  constructor(
    sink: ReplySink,
    readonly registration: Registration,
    readonly id: number,
    readonly from: MemberIdentity,
    readonly name: string,
    readonly payload: Uint8Array,
  ) {
    this.#sink = sink;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.isCancelled) this.#controller.abort();
    return this.#controller.signal;
  }

  onCancel(listener: () => void): void {
    if (this.isCancelled) callListener(this.#sink.parts, listener);
    else {
      this.#listeners ??= [];
      this.#listeners.push(listener);
    }
  }

  /** Counts what the handler keeps in memory besides the payload, until the handler ends. */
  retain(bytes: number): void {
    if (!this.isOver) this.#sink.charge(this, bytes);
  }

  write(payload: Uint8Array): boolean {
    if (!this.admit(payload)) return false;
    this.#sink.send(this, Kind.reply, payload);
    return this.#sink.replies.isWritable(this);
  }

  drained(): Promise<void> {
    return this.#sink.replies.whenWritable(this);
  }

  end(payload?: Uint8Array): void {
    if (payload === undefined) this.finish(Kind.complete, NO_BYTES);
    else if (this.admit(payload)) this.finish(Kind.lastReply, payload);
  }

  fail(error: unknown): void {
    const { name, message: detail } = Object(error) as Partial<Error>;
    const message = cutText(format('%s', detail ?? error), MAX_ERROR_BYTES, Buffer.byteLength);
    if (!this.isOver)
      this.registration.meter?.recordError({ name: typeof name === 'string' ? name : 'Error', message });
    this.finish(Kind.failed, Buffer.from(message));
  }

  /** Stops the handler, and sends the caller a last message if one is given. */
  cancel(kind?: number, body = NO_BYTES): void {
    if (this.isOver) return;
    this.isCancelled = true;
    this.finish(kind, body);
    if (this.#controller !== undefined) runInCleanContext(controller => controller.abort(), this.#controller);
    for (const listener of this.#listeners ?? []) callListener(this.#sink.parts, listener);
  }

  /** Cancels the request if the reply cannot be sent, because a stream must not have holes. */
  private admit(payload: Uint8Array): boolean {
    const { maxMessageBytes } = this.#sink.parts.settings;
    if (!isBytes(payload)) this.cancel(Kind.failed, Buffer.from('A reply must be a Uint8Array or Buffer.'));
    else if (payload.length > maxMessageBytes) this.cancel(Kind.tooLarge, encodeSizes(payload.length, maxMessageBytes));
    else if (!this.#sink.replies.admits(this, payload.length)) {
      this.cancel(Kind.failed, Buffer.from('The reply queue is full. Reply more slowly, or raise maxSendQueueBytes.'));
    }
    return !this.isOver;
  }

  private finish(kind: number | undefined, body: Uint8Array): void {
    if (this.isOver) return;
    this.isOver = true;
    if (kind !== undefined) this.#sink.send(this, kind, body);
    this.#sink.remove(this);
  }
}
