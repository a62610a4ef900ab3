import type { ConsumerDeserializer, MessageHandler } from '@nestjs/microservices';
import { isObservable, type Observable, Subject } from 'rxjs';
import { finalize, takeUntil } from 'rxjs/operators';
import type { GwyhLogger, GwyhNode, IncomingRequest } from '../runtime/index.js';
import type { ServedRequest } from '../runtime/requests/served-request.js';
import { decodedBytes, decodeEvent, type GossipEvent } from './event-codec.js';
import { GwyhRequestContext } from './gwyh.request-context.js';
import { describeHandlerError } from './handler-errors.js';
import { InFlight } from './in-flight.js';
import { encodeReply, NAMESPACE } from './request-codec.js';

/** Estimated memory of Nest's pipeline for a running handler, with an interceptor or two. */
const HANDLER_OVERHEAD_BYTES = 4_096;

/** At shutdown, a stream that has begun may go on for this long at least, ms. */
const MIN_STREAM_GRACE_MS = 1_000;

interface Stream {
  readonly fail: (error: Error) => void;
  /** When it sent its first value, on the node's clock. */
  beganAt: number | undefined;
  cancelEnd: (() => void) | undefined;
}

/** What the handlers need from their server. */
export interface RequestHandlersHost {
  readonly logger: GwyhLogger;
  readonly deserializer: ConsumerDeserializer | undefined;
  /** Calls `run` between the server's processing hooks. */
  withHooks(context: GwyhRequestContext, run: () => Promise<void>): unknown;
}

/** Serves `@MessagePattern()` handlers on a node. */
export class RequestHandlers {
  private readonly handlers = new Map<string, { handler: MessageHandler; wildcards: boolean; stop?: () => void }>();
  private readonly inFlight = new InFlight();
  private readonly streams = new Set<Stream>();
  /** Set during a drain: the age at which a stream is taken for endless. */
  private endlessAfterMs: number | undefined;
  private isServing = false;
  private draining: Promise<void> | undefined;

  constructor(
    private readonly node: GwyhNode,
    private readonly host: RequestHandlersHost,
  ) {}

  get patterns(): string[] {
    return [...this.handlers.keys()];
  }

  /** As in Nest's own servers, the last handler of a pattern wins. */
  add(pattern: string, wildcards: boolean, handler: MessageHandler): void {
    this.handlers.set(pattern, { handler, wildcards });
  }

  clear(): void {
    for (const { stop } of this.handlers.values()) stop?.();
    this.handlers.clear();
  }

  /** Advertises the patterns. Throws a GwyhOptionsError if the node refuses one. */
  serve(): void {
    if (this.draining !== undefined) {
      this.host.logger.warn('This server was closed, so its node no longer takes requests. Create a new node.');
    }
    for (const [pattern, entry] of this.handlers) {
      const options = { namespace: NAMESPACE, wildcards: entry.wildcards };
      entry.stop ??= this.node.serve(pattern, request => this.receive(entry.handler, request), options);
      this.isServing = true;
    }
  }

  /** Directs callers to other members, and waits up to `timeoutMs` for running handlers. */
  async drain(timeoutMs: number): Promise<void> {
    if (this.isServing) await (this.draining ??= this.finish(timeoutMs));
  }

  private async finish(timeoutMs: number): Promise<void> {
    // Not awaited: the node has a timeout of its own, and stops counting a handler once it is cancelled.
    void this.node.drain();
    this.endlessAfterMs = timeoutMs / 2;
    for (const stream of this.streams) this.endIfEndless(stream);
    if (await this.inFlight.settled(timeoutMs)) return;
    this.host.logger.warn(
      `${this.inFlight.size} request handlers are still running after ${timeoutMs} ms. Closing anyway; raise "gracePeriodMs" to wait longer.`,
    );
    for (const { fail } of this.streams) fail(shutdownError());
  }

  /** A stream that never completes would use up the grace period, and nothing tells it from a long one but its age. */
  private endIfEndless(stream: Stream): void {
    if (this.endlessAfterMs === undefined || stream.beganAt === undefined) return;
    const { clock } = this.node;
    const at = Math.max(clock.now() + MIN_STREAM_GRACE_MS, stream.beganAt + this.endlessAfterMs);
    stream.cancelEnd = clock.schedule(at, () => stream.fail(shutdownError()));
  }

  private async receive(handler: MessageHandler, request: IncomingRequest): Promise<void> {
    const { host } = this;
    this.inFlight.begin();
    try {
      const sent = decodeEvent(request.payload);
      (request as ServedRequest).retain(HANDLER_OVERHEAD_BYTES + decodedBytes(request.payload));
      const { data, metadata = sent.metadata }: GossipEvent =
        host.deserializer === undefined ? sent : await host.deserializer.deserialize(sent, { channel: request.name });
      const context = new GwyhRequestContext(request, request.from.id === this.node.id ? 0 : 1, metadata ?? {});
      await host.withHooks(context, () => this.respond(handler, data, context, request));
    } catch (error) {
      this.fail(request, error);
    } finally {
      this.inFlight.end();
    }
  }

  /** Nest turns a handler's exception into a failing Observable, so only other failures are caught here. */
  private async respond(
    handler: MessageHandler,
    data: unknown,
    context: GwyhRequestContext,
    request: IncomingRequest,
  ): Promise<void> {
    try {
      const result: unknown = await handler(data, context);
      if (request.isCancelled) return;
      if (isObservable(result)) await this.stream(result, request);
      else request.end(result === undefined ? undefined : encodeReply(result, false, this.node.maxMessageBytes));
    } catch (error) {
      this.fail(request, error);
    }
  }

  /** Resolves when the stream has ended or been cancelled. */
  private stream(values: Observable<unknown>, request: IncomingRequest): Promise<void> {
    const stop = new Subject<void>();
    const fail = (error: unknown): void => {
      this.fail(request, error);
      stop.next();
    };
    const send = (value: unknown, isError: boolean): void => {
      try {
        const reply = encodeReply(value, isError, this.node.maxMessageBytes);
        if (isError) request.end(reply);
        else request.write(reply);
      } catch (error) {
        fail(error);
      }
    };
    // Nest's transports omit a final `undefined`, which is what an interceptor makes of a handler without a result.
    let holdsUndefined = false;
    const flush = (): void => {
      if (holdsUndefined) send(undefined, false);
      holdsUndefined = false;
    };
    const stream: Stream = { fail, beganAt: undefined, cancelEnd: undefined };
    this.streams.add(stream);
    request.onCancel(() => stop.next());
    return new Promise<void>(resolve => {
      values.pipe(takeUntil(stop), finalize(resolve)).subscribe({
        next: value => {
          if (stream.beganAt === undefined) {
            stream.beganAt = this.node.clock.now();
            this.endIfEndless(stream);
          }
          flush();
          holdsUndefined = value === undefined;
          if (holdsUndefined) void Promise.resolve().then(flush);
          else send(value, false);
        },
        error: error => {
          flush();
          send(error, true);
        },
        complete: () => request.end(),
      });
    }).finally(() => {
      stream.cancelEnd?.();
      this.streams.delete(stream);
    });
  }

  private fail(request: IncomingRequest, error: unknown): void {
    request.fail(error);
    this.host.logger.error(`Request ${JSON.stringify(request.name)} failed: ${describeHandlerError(error)}`);
  }
}

function shutdownError(): Error {
  return new Error('The instance shut down before the stream ended.');
}
