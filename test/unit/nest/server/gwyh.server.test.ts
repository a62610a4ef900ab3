import {
  type ArgumentsHost,
  type CallHandler,
  Catch,
  Controller,
  type ExecutionContext,
  type RpcExceptionFilter,
  Scope,
  UseFilters,
  UseGuards,
  UseInterceptors,
} from '@nestjs/common';
import {
  BaseRpcContext,
  Ctx,
  EventPattern,
  MessagePattern,
  Payload,
  RpcException,
  Transport,
} from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { defer, EMPTY, lastValueFrom, of, Subject, throwError } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { encodeEvent } from '../../../../lib/nest/codec/event-codec.js';
import { GWYH_TRANSPORT } from '../../../../lib/nest/options/gwyh.constants.js';
import { GwyhContext } from '../../../../lib/nest/context/gwyh.context.js';
import { GwyhModule } from '../../../../lib/nest/module/gwyh.module.js';
import { GwyhServer } from '../../../../lib/nest/server/gwyh.server.js';
import { GwyhNode } from '../../../../lib/runtime/gwyh-node.js';
import { HAS_HOOKS } from '../applications.js';
import { Peer } from '../peer.js';
import { MemoryLogger } from '../memory-logger.js';
import { listen } from '../servers.js';
import type { GwyhServerOptions } from '../../../../lib/nest/options/gwyh.server-options.js';

type Handler = (data: unknown, context: GwyhContext) => unknown;

const settled = () => new Promise(resolve => setImmediate(resolve));

/** A server without an application around it. */
async function createServer(handlers: Record<string, Handler>, options: GwyhServerOptions = {}) {
  const { peer, node } = await Peer.start();
  const logger = new MemoryLogger();
  const server = new GwyhServer(node, { logger, ...options });
  for (const [pattern, handler] of Object.entries(handlers)) {
    server.addHandler(pattern, async (data: unknown, context: GwyhContext) => handler(data, context), true);
  }
  await listen(server);
  return { peer, logger, server };
}

/** An application with these controllers. */
async function createApplication(...controllers: (new () => object)[]) {
  const { peer, node } = await Peer.start();
  const logger = new MemoryLogger();
  const moduleRef = await Test.createTestingModule({ imports: [GwyhModule.forRoot({ logger })], controllers })
    .overrideProvider(GwyhNode)
    .useValue(node)
    .setLogger(logger)
    .compile();
  await moduleRef.init();
  onTestFinished(() => peer.until(moduleRef.close()));
  return { peer, logger, server: moduleRef.get(GwyhServer) };
}

describe('receiving', () => {
  it('calls the handler with the data and what is known of the event', async () => {
    const seen: unknown[] = [];
    const { peer, server } = await createServer({
      'cache.invalidate': (data, context) => {
        seen.push(data, context.getPattern(), context.getOrigin(), context.getHops());
        seen.push(context.getReceivedFrom(), context.getSequence(), context.getHeaders(), context.getMetadata());
      },
    });
    peer.deliver('cache.invalidate', { key: 1 }, { tenant: 't' });
    expect(seen).toEqual([
      { key: 1 },
      'cache.invalidate',
      { id: peer.own.id, zone: peer.own.zone },
      1,
      peer.own.id,
      expect.any(Number),
      { tenant: 't' },
      { tenant: 't' },
    ]);
    expect(server.metrics()).toMatchObject({ eventsHandled: 1 });
  });

  it('hands over undefined where nothing was sent, and empty headers where there are none', async () => {
    const handler = vi.fn<Handler>();
    const { peer } = await createServer({ a: handler });
    peer.deliver('a');
    expect(handler.mock.calls[0]![0]).toBeUndefined();
    expect(handler.mock.calls[0]![1].getHeaders()).toEqual({});
  });

  it('skips events without a handler: counted, told once in the debug log', async () => {
    const { peer, server, logger } = await createServer({ a: () => undefined });
    for (let i = 0; i < 3; i++) peer.deliver('b', 1);
    peer.deliver('a.b', 1);
    await settled();
    expect(server.metrics()).toMatchObject({ eventsHandled: 0, eventsWithoutHandler: 4 });
    expect(logger.of('debug')).toHaveLength(2);
    expect(logger.lines).toEqual(logger.of('debug'));
  });

  it('drops what cannot be read: counted, warned of once', async () => {
    const handler = vi.fn<Handler>();
    const { peer, server, logger } = await createServer({ a: handler });
    for (let i = 0; i < 3; i++) peer.deliverBytes(new Uint8Array([0xc1, i]));
    peer.deliverBytes(encodeEvent('a', 'text').subarray(0, 4));
    peer.deliver('a', 1);
    expect(server.metrics()).toMatchObject({ eventsUndecodable: 4, eventsHandled: 1 });
    expect(logger.of('warn')).toEqual([
      expect.stringContaining(`Dropped an event from node ${peer.own.id.slice(0, 8)}`),
    ]);
  });

  it('matches object and number patterns, and text that reads as JSON', async () => {
    const seen: unknown[] = [];
    const { peer, node } = await Peer.start();
    const server = new GwyhServer(node);
    for (const pattern of [{ b: 1, a: 'x' }, 7, '{"z":1, "y":2}', '[1']) {
      server.addHandler(pattern, async () => void seen.push(pattern), true);
    }
    await listen(server);
    for (const pattern of ['{"a":"x","b":1}', '7', '{"z":1, "y":2}', '[1']) peer.deliver(pattern);
    expect(seen).toEqual([{ b: 1, a: 'x' }, 7, '{"z":1, "y":2}', '[1']);
  });

  it.runIf(HAS_HOOKS)('runs the processing hooks around each event', async () => {
    const seen: string[] = [];
    const { peer, server } = await createServer({ a: () => seen.push('handler') });
    server.setOnProcessingStartHook((transport, context, done) => {
      seen.push(`start ${String(transport)} ${(context as GwyhContext).getPattern()}`);
      void done();
    });
    server.setOnProcessingEndHook(() => seen.push('end'));
    peer.deliver('a', 1);
    await settled();
    expect(seen).toEqual(['start Symbol(gwyh) a', 'handler', 'end']);
  });

  it.runIf(HAS_HOOKS)(
    'runs the end hook when what the handler streams has ended, and counts it until then',
    async () => {
      const gate = new Subject<void>();
      let ends = 0;
      const { peer, server } = await createServer({ a: () => gate });
      server.setOnProcessingEndHook(() => ends++);
      peer.deliver('a', 1);
      await settled();
      expect([ends, server.metrics()['eventsInFlight']]).toEqual([0, 1]);
      gate.complete();
      await settled();
      expect([ends, server.metrics()['eventsInFlight']]).toEqual([1, 0]);
    },
  );

  it.runIf(HAS_HOOKS)('logs what a handler rejects with between the processing hooks as well', async () => {
    const { peer, server, logger } = await createServer({ a: () => Promise.reject(new Error('broken')) });
    server.setOnProcessingStartHook((_transport, _context, done) => done());
    peer.deliver('a', 1);
    await settled();
    expect(logger.of('error')).toEqual([expect.stringContaining('Event "a" could not be handled: Error: broken')]);
    expect(server.metrics()).toMatchObject({ handlerErrors: 1, eventsInFlight: 0 });
  });

  it('logs what a handler rejects with', async () => {
    const { peer, server, logger } = await createServer({ a: () => Promise.reject(new Error('broken')) });
    peer.deliver('a', 1);
    await settled();
    expect(logger.of('error')).toEqual([expect.stringContaining('Event "a" could not be handled: Error: broken')]);
    expect(server.metrics()).toMatchObject({ handlerErrors: 1, eventsInFlight: 0 });
  });
});

describe('a deserializer', () => {
  it('that takes its time is waited for when the server closes', async () => {
    let goOn: (() => void) | undefined;
    const handled: unknown[] = [];
    const { peer, server } = await createServer(
      { a: data => handled.push(data) },
      {
        deserializer: {
          deserialize: event => new Promise(resolve => (goOn = () => resolve(event as never))),
        },
      },
    );
    peer.deliver('a', 1);
    let isClosed = false;
    const closing = server.close().then(() => (isClosed = true));
    await settled();
    expect(isClosed).toBe(false);
    goOn!();
    await closing;
    expect(handled).toEqual([1]);
  });

  it.each([
    ['at once', (event: unknown) => event],
    ['later', async (event: unknown) => event],
  ])('may change the event, answering %s', async (_, answer) => {
    const handler = vi.fn<Handler>();
    const { peer } = await createServer(
      { renamed: handler },
      {
        deserializer: {
          deserialize: (event: { data: { body: unknown } }, options) =>
            answer({ pattern: options?.['channel'] === 'wire' ? 'renamed' : 'other', data: event.data.body }) as never,
        },
      },
    );
    peer.deliver('wire', { body: 5 }, { tenant: 't' });
    peer.deliver('else', { body: 6 });
    await settled();
    expect(handler.mock.calls.map(([data, context]) => [data, context.getHeaders()])).toEqual([[5, { tenant: 't' }]]);
  });

  it.each([
    [
      'throws',
      () => {
        throw new Error('no');
      },
    ],
    ['rejects', () => Promise.reject(new Error('no'))],
  ])('that %s drops the event', async (_, deserialize) => {
    const { peer, server } = await createServer({ a: () => undefined }, { deserializer: { deserialize } });
    peer.deliver('a', 1);
    await settled();
    expect(server.metrics()).toMatchObject({ eventsUndecodable: 1 });
  });
});

describe('listen()', () => {
  it('takes events once, however often it is called', async () => {
    const handler = vi.fn<Handler>();
    const { peer, server } = await createServer({ a: handler });
    await Promise.all([listen(server), listen(server)]);
    peer.deliver('a', 1);
    expect(handler).toHaveBeenCalledOnce();
  });

  it('ignores handlers that are registered after it, as by a second bootstrap', async () => {
    const handler = vi.fn<Handler>();
    const { peer, server } = await createServer({ a: handler });
    server.addHandler('a', async () => handler(1, undefined as never), true);
    peer.deliver('a', 1);
    await settled();
    expect(handler).toHaveBeenCalledOnce();
  });

  it('calls back with the error when the node cannot start, and can be tried again', async () => {
    const { peer, node } = await Peer.start();
    const server = new GwyhServer(node);
    const handler = vi.fn<Handler>();
    server.addHandler('a', async () => handler(1, undefined), true);
    const freePort = peer.takePort();
    await expect(listen(server)).rejects.toMatchObject({ name: 'GwyhBindError' });
    freePort();
    await listen(server);
    peer.deliver('a');
    expect(handler).toHaveBeenCalledOnce();
  });

  it('works again after close()', async () => {
    const handler = vi.fn<Handler>();
    const { peer, server } = await createServer({ a: handler });
    await server.close();
    peer.deliver('a', 1);
    await listen(server);
    peer.deliver('a', 2);
    expect(handler.mock.calls.map(([data]) => data)).toEqual([2]);
  });
});

describe('close()', () => {
  it('that waits for a handler when listen() is called leaves a server that listens', async () => {
    const running = new Subject<void>();
    const { peer, server } = await createServer({ a: () => lastValueFrom(running, { defaultValue: undefined }) });
    peer.deliver('a', 1);
    const closing = server.close();
    const listening = listen(server);
    running.complete();
    await Promise.all([closing, listening]);
    expect(server.isListening).toBe(true);
  });

  it('takes no more events and leaves the node in the cluster', async () => {
    const handler = vi.fn<Handler>();
    const { peer, server } = await createServer({ a: handler });
    await Promise.all([server.close(), server.close()]);
    peer.deliver('a', 1);
    expect(handler).not.toHaveBeenCalled();
    expect(server.unwrap().isRunning).toBe(true);
  });

  it('waits for handlers that run', async () => {
    const gate = new Subject<void>();
    const { peer, server } = await createServer({
      promise: () => new Promise<void>(resolve => gate.subscribe({ complete: resolve })),
      stream: () => gate,
    });
    peer.deliver('promise');
    peer.deliver('stream');
    await settled();
    expect(server.metrics()).toMatchObject({ eventsInFlight: 2 });
    const order: string[] = [];
    const closed = server.close().then(() => order.push('closed'));
    await settled();
    order.push('handlers done');
    gate.complete();
    await closed;
    expect(order).toEqual(['handlers done', 'closed']);
  });

  it('waits for less where requests took a part of the grace period', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const { peer, server } = await createServer({ a: () => new Promise(() => undefined) }, { gracePeriodMs: 10_000 });
    peer.deliver('a');
    server.beginGracePeriod();
    await vi.advanceTimersByTimeAsync(7_000);
    const closed = vi.fn<() => void>();
    void server.close().then(closed);
    await vi.advanceTimersByTimeAsync(2_900);
    expect(closed).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(100);
    expect(closed).toHaveBeenCalled();
  });

  it('waits no longer than the grace period, and says so once, although Nest calls it twice', async () => {
    const { peer, server, logger } = await createServer(
      { a: () => new Promise(() => undefined) },
      { gracePeriodMs: 5 },
    );
    peer.deliver('a');
    await server.close();
    await server.close();
    expect(logger.of('warn')).toEqual([expect.stringContaining('1 event handlers are still running after 5 ms')]);
  });
});

describe('GwyhServer', () => {
  it('reports its status', async () => {
    const { peer, node } = await Peer.start();
    const server = new GwyhServer(node);
    const seen: string[] = [];
    server.status.subscribe(status => seen.push(status));
    await listen(server);
    peer.pass();
    await peer.until(peer.own.close());
    await server.close();
    expect(seen).toEqual(['listening', 'ready', 'listening', 'closed']);
  });

  it('passes on what happens to other nodes, also when asked before listen(), until told to stop', async () => {
    const { peer, node } = await Peer.start();
    const server = new GwyhServer(node);
    const seen = [];
    server.on('up', ({ id }) => seen.push(id));
    server.on('left', () => seen.push('left'))();
    await listen(server);
    peer.pass();
    await peer.until(peer.own.close());
    expect(seen).toEqual([peer.own.id]);
    expect(server.unwrap()).toBe(node);
  });
});

describe('handlers in controllers', () => {
  it('run all, where several have the same pattern, even when the first one throws', async () => {
    const seen: string[] = [];
    @Controller()
    class First {
      @EventPattern('a')
      handle(@Payload() _data: unknown) {
        seen.push('first');
        throw new Error('first is broken');
      }
    }
    @Controller()
    class Second {
      @EventPattern('a')
      handle(@Payload() _data: unknown) {
        seen.push('second');
      }
    }
    const { peer } = await createApplication(First, Second);
    peer.deliver('a');
    await settled();
    expect(seen).toEqual(['first', 'second']);
  });

  it.for([
    ['without processing hooks', () => undefined],
    [
      'between processing hooks',
      (server: GwyhServer) => server.setOnProcessingStartHook((_id, _context, done) => done()),
    ],
  ])('of the same pattern do not depend on each other, %s', async ([title, setHooks], { skip }) => {
    skip(!HAS_HOOKS && title === 'between processing hooks');
    const gate = new Subject<void>();
    const seen: string[] = [];
    // With an interceptor what a handler throws comes out of a stream, which ends Nest's chain of handlers.
    @Controller()
    @UseInterceptors({ intercept: (_context: ExecutionContext, next: CallHandler) => next.handle() })
    class Fails {
      @EventPattern('a')
      handle(@Payload() _data: unknown) {
        throw new Error('kaput');
      }
    }
    @Controller()
    @UseGuards({ canActivate: () => settled().then(() => true) })
    @UseInterceptors({ intercept: (_context: ExecutionContext, next: CallHandler) => next.handle() })
    class Lasts {
      @EventPattern('a')
      async handle(@Payload() _data: unknown) {
        seen.push('begins');
        await lastValueFrom(gate, { defaultValue: undefined });
        seen.push('ends');
      }
    }
    const { peer, server, logger } = await createApplication(Fails, Lasts);
    setHooks(server);
    peer.deliver('a');
    await vi.waitFor(() => expect(seen).toEqual(['begins']));
    expect(logger.of('error')).toEqual([expect.stringContaining('kaput')]);
    expect(server.metrics()).toMatchObject({ eventsHandled: 1, handlerErrors: 1, eventsInFlight: 1 });
    const closed = server.close().then(() => seen.push('closed'));
    await settled();
    gate.complete();
    await closed;
    expect(seen).toEqual(['begins', 'ends', 'closed']);
  });

  it('may return Observables, and are run when an interceptor makes one of them', async () => {
    const seen: string[] = [];
    @Controller()
    class Streams {
      @EventPattern('stream')
      stream(@Payload() _data: unknown) {
        return defer(() => of(seen.push('subscribed')));
      }

      @EventPattern('intercepted')
      @UseInterceptors({
        intercept: (_context: ExecutionContext, next: CallHandler) => {
          seen.push('interceptor');
          return next.handle();
        },
      })
      intercepted(@Payload() _data: unknown) {
        seen.push('handler');
      }
    }
    const { peer } = await createApplication(Streams);
    peer.deliver('stream');
    await settled();
    peer.deliver('intercepted');
    await settled();
    expect(seen).toEqual(['subscribed', 'interceptor', 'handler']);
  });

  it('run behind an interceptor though the program has put another class in place of Promise', async () => {
    const seen: unknown[] = [];
    @Controller()
    class Intercepted {
      @EventPattern('intercepted')
      @UseInterceptors({ intercept: (_context: ExecutionContext, next: CallHandler) => next.handle() })
      intercepted(@Payload() data: unknown) {
        seen.push(data);
      }
    }
    const { peer } = await createApplication(Intercepted);
    vi.stubGlobal('Promise', class OtherPromise<T> extends Promise<T> {});
    onTestFinished(() => void vi.unstubAllGlobals());
    peer.deliver('intercepted', 1);
    await settled();
    expect(seen).toEqual([1]);
  });

  it('are of a new instance per event in request scope', async () => {
    const seen: number[] = [];
    let instances = 0;
    @Controller({ scope: Scope.REQUEST })
    class PerEvent {
      private readonly instance = ++instances;

      @EventPattern('a')
      handle(@Payload() _data: unknown) {
        seen.push(this.instance);
      }
    }
    const { peer } = await createApplication(PerEvent);
    peer.deliver('a');
    peer.deliver('a');
    await vi.waitFor(() => expect(seen).toHaveLength(2));
    expect(new Set(seen).size).toBe(2);
  });

  it('get the context by @Ctx()', async () => {
    const seen: unknown[] = [];
    @Controller()
    class Contexts {
      @EventPattern<string>('a')
      handle(@Payload() _data: unknown, @Ctx() context: GwyhContext) {
        seen.push(context instanceof BaseRpcContext, context.getOrigin().zone);
      }
    }
    const { peer } = await createApplication(Contexts);
    peer.deliver('a');
    await settled();
    expect(seen).toEqual([true, peer.own.zone]);
  });

  it('are served when they name this transport or none, and not when they name another', async () => {
    const seen: string[] = [];
    @Controller()
    class Transports {
      @EventPattern('ours', GWYH_TRANSPORT)
      ours(@Payload() _data: unknown) {
        seen.push('ours');
      }

      @EventPattern('theirs', Transport.NATS)
      theirs(@Payload() _data: unknown) {
        seen.push('theirs');
      }

      @EventPattern(['one', 'two'])
      both(@Payload() data: unknown) {
        seen.push(String(data));
      }
    }
    const { peer } = await createApplication(Transports);
    for (const pattern of ['ours', 'theirs', 'one', 'two']) peer.deliver(pattern, pattern);
    await settled();
    expect(seen).toEqual(['ours', 'one', 'two']);
  });

  it('of @MessagePattern() are refused with a warning, and do not replace event handlers', async () => {
    const seen: string[] = [];
    @Controller()
    class Mixed {
      @EventPattern('a')
      event(@Payload() _data: unknown) {
        seen.push('event');
      }

      @MessagePattern('a')
      request(@Payload() _data: unknown) {
        seen.push('request');
      }

      @MessagePattern({ cmd: 'sum' })
      sum(@Payload() _data: unknown) {
        seen.push('sum');
      }
    }
    const { peer, logger } = await createApplication(Mixed);
    peer.deliver('a');
    peer.deliver('{"cmd":"sum"}');
    await settled();
    expect(seen).toEqual(['event']);
    const warnings = logger.of('warn');
    expect(warnings).toEqual([
      expect.stringContaining('does not serve @MessagePattern() of a, {"cmd":"sum"}'),
      expect.stringContaining('Ignored the event'),
    ]);
  });

  it.each([
    ['an Error', () => new Error('kaput'), 'kaput'],
    ['an RpcException', () => new RpcException('kaput'), 'kaput'],
  ])('that throw %s are logged once, and the next event is handled', async (_, create, text) => {
    const seen: unknown[] = [];
    @Controller()
    class Throws {
      @EventPattern('a')
      handle(@Payload() data: unknown) {
        seen.push(data);
        if (data === 1) throw create();
      }

      @EventPattern('stream')
      stream(@Payload() _data: unknown) {
        return throwError(create);
      }
    }
    const { peer, logger, server } = await createApplication(Throws);
    peer.deliver('a', 1);
    peer.deliver('stream');
    peer.deliver('a', 2);
    await settled();
    expect(seen).toEqual([1, 2]);
    expect(logger.of('error').filter(line => line.includes(text))).toHaveLength(2);
    expect(logger.of('error')).toHaveLength(2);
    expect(server.metrics()).toMatchObject({ handlerErrors: 2, eventsInFlight: 0 });
  });

  it('behind a guard that refuses are not run, and the refusal is logged', async () => {
    const seen: unknown[] = [];
    @Controller()
    @UseGuards({ canActivate: () => false })
    class Guarded {
      @EventPattern('a')
      handle(@Payload() data: unknown) {
        seen.push(data);
      }
    }
    const { peer, logger } = await createApplication(Guarded);
    peer.deliver('a', 1);
    await settled();
    expect(seen).toEqual([]);
    expect(logger.of('error')).toEqual([expect.stringContaining('Forbidden resource')]);
  });

  it('whose errors a filter chokes on are logged, whatever interceptors there are', async () => {
    @Catch()
    class ForHttp {
      catch(_exception: Error, host: ArgumentsHost) {
        host.switchToHttp().getResponse<{ status(code: number): void }>().status(500);
      }
    }
    @Controller()
    @UseFilters(ForHttp)
    class Throws {
      @EventPattern('bare')
      bare(@Payload() _data: unknown) {
        throw new Error('kaput');
      }

      @EventPattern('intercepted')
      @UseInterceptors({ intercept: (_: ExecutionContext, next: CallHandler) => next.handle() })
      intercepted(@Payload() _data: unknown) {
        throw new Error('kaput');
      }
    }
    const { peer, logger } = await createApplication(Throws);
    peer.deliver('bare', 1);
    await settled();
    peer.deliver('intercepted', 1);
    await settled();
    const complaint: unknown = expect.stringContaining('status is not a function');
    expect(logger.of('error')).toEqual([complaint, complaint]);
  });

  it('whose errors a filter has handled are not logged', async () => {
    const seen: unknown[] = [];
    @Catch()
    class Swallow implements RpcExceptionFilter {
      catch(exception: Error) {
        seen.push(exception.message);
        return EMPTY;
      }
    }
    @Controller()
    @UseFilters(Swallow)
    class Filtered {
      @EventPattern('a')
      handle(@Payload() _data: unknown) {
        throw new RpcException('kaput');
      }
    }
    const { peer, logger } = await createApplication(Filtered);
    peer.deliver('a');
    await settled();
    expect(seen).toEqual(['kaput']);
    expect(logger.of('error')).toEqual([]);
  });
});
