import { runInNewContext } from 'node:vm';
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, APP_PIPE, NestFactory } from '@nestjs/core';
import { InterceptorsConsumer } from '@nestjs/core/interceptors/interceptors-consumer.js';
import { InstanceWrapper } from '@nestjs/core/injector/instance-wrapper.js';
import { ClientProxy, EventPattern, MessagePattern, NestMicroservice, Server, Transport } from '@nestjs/microservices';
import { RpcExceptionsHandler } from '@nestjs/microservices/exceptions/rpc-exceptions-handler.js';
import { Test } from '@nestjs/testing';
import { lastValueFrom } from 'rxjs';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  gwyh,
  GWYH_TRANSPORT,
  GwyhClientProxy,
  GwyhModule,
  GwyhNoHandlerError,
  GwyhServer,
  gwyhTransport,
} from '../../../../lib/index.js';
import { setHookOrder } from '../../../../lib/nest/internals/container.js';
import { handler, moduleOf, startCluster } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';

const QUIET = { logger: false, abortOnError: false };
const context = module => NestFactory.createApplicationContext(module, QUIET);
const pipe = { transform: value => value };

async function start(options = {}, metadata = {}, create = context) {
  const logger = new MemoryLogger();
  const calls = [];
  const controllers = [
    handler(EventPattern('paid'), () => calls.push('paid')),
    handler(MessagePattern('mail.*'), () => calls.push('mail')),
  ];
  const imports = [GwyhModule.forRoot({ requests: true, logger, ...options })];
  const cluster = await startCluster(1, () => create(moduleOf({ imports, controllers, ...metadata })));
  return { cluster, logger, calls, client: cluster.apps[0].get(GwyhClientProxy) };
}

afterEach(() => void vi.unstubAllEnvs());

describe('skipped global enhancers', () => {
  const providers = [
    { provide: APP_PIPE, useValue: pipe },
    { provide: APP_INTERCEPTOR, useValue: { intercept: (_, next) => next.handle() } },
    { provide: APP_FILTER, useValue: { catch() {} } },
  ];

  it.each([
    ['guards', { provide: APP_GUARD, useValue: { canActivate: () => true } }],
    ['pipes', providers[0]],
    ['interceptors', providers[1]],
  ])('fail the start if request handlers would skip %s', async (kind, provider) => {
    await expect(start({}, { providers: [provider] })).rejects.toThrow(
      new RegExp(`"inheritAppConfig".*Global ${kind} do not run.*mail`),
    );
  });

  it.each([
    ['requests are off', { requests: false }, { providers }, 'pipes, interceptors, filters'],
    ['no handler serves requests', {}, { providers, controllers: [handler(EventPattern('paid'), () => 1)] }, 'pipes'],
    ['they are only filters', {}, { providers: [providers[2]] }, 'filters'],
  ])('draw one warning with their kinds and the patterns if %s', async (_, options, metadata, kinds) => {
    const { logger } = await start(options, metadata);
    expect(logger.of('warn').filter(line => line.includes('ENHANCERS'))).toEqual([
      expect.stringMatching(new RegExp(`Global ${kinds}.* do not run.*paid.*inheritAppConfig`)),
    ]);
  });

  it.each([true, false])('draw none with inheritAppConfig: %s', async inheritAppConfig => {
    expect((await start({ inheritAppConfig }, { providers })).logger.of('warn')).toEqual([]);
  });

  it.each([
    ['added after the handlers', app => (app.connectMicroservice(gwyh, { inheritAppConfig: true }), app)],
    ['dropped by a later bootstrap', async app => (await app.useGlobalPipes(pipe).init()).connectMicroservice(gwyh)],
  ])('draw a warning when they are %s', async (_, connect) => {
    const { logger } = await start({ inheritAppConfig: true }, {}, async module => {
      const app = await NestFactory.create(module, QUIET);
      await connect(app);
      await app.useGlobalPipes(pipe).startAllMicroservices();
      return app.init();
    });
    expect(logger.of('warn')).toEqual([expect.stringMatching(/Global pipes do not run.*before connectMicroservice/)]);
  });

  it('are not reported for a microservice that calls init() first', async () => {
    const guards = [{ provide: APP_GUARD, useValue: { canActivate: () => false } }];
    const { logger, client } = await start({}, { providers: guards }, async module => {
      const app = await NestFactory.createMicroservice(module, { ...gwyh, ...QUIET });
      await app.init();
      await app.listen();
      return app;
    });
    await expect(lastValueFrom(client.send('mail.a'))).rejects.toMatchObject({ message: 'Forbidden resource' });
    expect(logger.of('warn')).toEqual([]);
  });
});

it('warns once of an event that meets only the wildcard of a @MessagePattern()', async () => {
  const { cluster, client, logger, calls } = await start();
  await cluster.add();
  await cluster.network.run(1_000);
  for (const pattern of ['paid', 'other', 'mail.send', 'mail.send']) client.emit(pattern, 1);
  await cluster.settle();
  expect(calls).toEqual(['paid', 'paid']);
  expect(logger.of('warn')).toEqual([expect.stringMatching(/"mail.send".*@MessagePattern\(\).*Use send\(\)/)]);
});

describe('a regular expression as a pattern', () => {
  it('draws one warning that names it, and the other handlers run', async () => {
    const received = [];
    const controllers = [
      handler(EventPattern([/^order\..*/, 'paid']), data => received.push(data)),
      handler(EventPattern(/^order\..*/, { queue: 'audit' }), () => undefined),
      handler(MessagePattern(runInNewContext('/stock/i')), () => undefined),
    ];
    const { cluster, client, logger } = await start({}, { controllers });
    expect(logger.of('warn')).toEqual([expect.stringContaining('handlers of /^order\\..*/, /stock/i. List')]);
    client.emit('paid', 1);
    await cluster.settle();
    expect(received).toEqual([1]);
  });

  it('fails the start if its handler names this transport', async () => {
    const controllers = [handler(EventPattern(/^order\..*/, GWYH_TRANSPORT), () => undefined)];
    await expect(start({}, { controllers })).rejects.toThrow(/regular expressions.*PATTERN_UNSUPPORTED/);
  });

  it('draws no warning if its handler names Kafka as the transport', async () => {
    const controllers = [handler(EventPattern(/^order\..*/, Transport.KAFKA), () => undefined)];
    expect((await start({}, { controllers })).logger.of('warn')).toEqual([]);
  });
});

const on = (pattern, extras = {}) => handler(EventPattern(pattern, extras), () => undefined);
const warningsOf = async (options, ...controllers) => (await start(options, { controllers })).logger.of('warn');

describe("a handler's extra", () => {
  it.each([
    ['qeue', 'queue'],
    ['qeueu', 'queue'],
    ['Queue', 'queue'],
    ['atemps', 'attempts'],
    ['backOff', 'backoff'],
    ['retry_if', 'retryIf'],
    ['concurency', 'concurrency'],
  ])('%s fails the start, because it is nearly %s', async (typo, name) => {
    await expect(warningsOf({}, on('a', { [typo]: 1 }))).rejects.toThrow(
      `Gwyh does not know "${typo}" in the extras of "a". Did you mean "${name}"?`,
    );
  });

  it('is checked on a request handler that gwyh serves', async () => {
    const controller = handler(MessagePattern('a', { concurency: 1, qeue: 1 }), () => undefined);
    await expect(warningsOf({}, controller)).rejects.toThrow(/"concurency".*Did you mean "concurrency"/);
    expect(await warningsOf({ requests: false }, controller)).toEqual([expect.stringContaining('HANDLERS_OFF')]);
  });

  it("draws no warning if it is probably the application's own", async () => {
    const names = ['q', 'qos', 'query', 'quote', 'queueOptions', 'background', 'backup', 'retry', 'currency'];
    const own = Object.fromEntries(names.map(name => [name, 1]));
    expect(await warningsOf({}, on('a', own), on('b', { queue: 'mail', queued: true }))).toEqual([]);
  });
});

class OtherTransport extends Server {
  listen(callback) {
    callback();
  }

  close() {}
}

async function hybrid(module) {
  const app = await NestFactory.create(module, QUIET);
  app.connectMicroservice(gwyh);
  app.connectMicroservice({ strategy: new OtherTransport() });
  await app.startAllMicroservices();
  return app.init();
}

describe.each([
  ['GWYH_HANDLER_OPTION_MISSPELLED', [{ queu: 'mail' }]],
  ['GWYH_HANDLER_OPTION_INVALID', [{ concurrency: 0 }]],
  ['GWYH_HANDLER_OPTION_INVALID', [{ queue: 'mail', attempts: 2, retryIf: true }]],
  ['GWYH_HANDLER_ATTEMPTS_DIFFER', [{ queue: 'mail', attempts: 3 }, { queue: 'mail' }]],
])('%s, for the extras %j,', (code, extrasList) => {
  const controllers = extrasList.map(extras => on('a', extras));

  it('fails the start unless it is muted', async () => {
    await expect(start({}, { controllers })).rejects.toThrow(`"mutedWarnings". [${code}]`);
    expect(await warningsOf({ mutedWarnings: [code] }, ...controllers)).toEqual([]);
  });

  it('is only a warning if the handler may be for another transport of the application', async () => {
    expect((await start({}, { controllers }, hybrid)).logger.of('warn')).toEqual([expect.stringContaining(code)]);
    const bound = extrasList.map(extras => handler(EventPattern('a', GWYH_TRANSPORT, extras), () => undefined));
    await expect(start({}, { controllers: bound }, hybrid)).rejects.toThrow(code);
  });

  it.each([
    ['script', context],
    ['test', async root => (await Test.createTestingModule({ imports: [root] }).compile()).createNestApplication()],
  ])('is only a warning in a %s, which does not connect the transports of main.ts', async (_name, create) => {
    const logger = new MemoryLogger();
    const imports = [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: [], logger })];
    const app = await create(moduleOf({ imports, controllers }));
    onTestFinished(() => app.close());
    await app.init();
    expect(logger.of('warn')).toEqual([expect.stringContaining(code)]);
  });

  it('fails the start of an HTTP application without another transport', async () => {
    const imports = [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: [] })];
    const app = await NestFactory.create(moduleOf({ imports, controllers }), QUIET);
    onTestFinished(() => app.close());
    await expect(app.init()).rejects.toThrow(code);
  });
});

it.each([
  ['a transport that a script does not connect', { attempts: 3, backoff: 'exponential' }],
  ['a queue that is not set in this environment', { attempts: 3, queue: undefined }],
])('retries without a queue group only draw a warning, since they may be for %s', async (_reason, extras) => {
  expect(await warningsOf({}, on('a', extras))).toEqual([expect.stringContaining('has no effect without a "queue"')]);
});

describe("the module's retries", () => {
  it.each([
    ['attempts', 3],
    ['backoff', { initialMs: 5 }],
  ])('draw one warning if "%s" is set and no event handler is in a group', async (name, value) => {
    expect(await warningsOf({ [name]: value }, on('a'), on('b'), on('c', { queue: false }))).toEqual([
      expect.stringMatching(`"${name}" has no effect.*handlers of a, b run each event once.*"queue"`),
    ]);
  });

  it.each([
    ['has no event handler', {}, [handler(MessagePattern('a'), () => undefined)]],
    ['only sends', { handlers: 'none' }, [on('a')]],
    ['has a group handler too', {}, [on('a'), on('b', { queue: 'mail' })]],
    ['has a default queue', { queue: 'mail' }, [on('a')]],
    ['has only handlers with queue: false', {}, [on('a', { queue: false })]],
  ])('draw none if the application %s', async (_name, options, controllers) => {
    expect(await warningsOf({ attempts: 3, ...options }, ...controllers)).toEqual([]);
  });
});

it.each([
  [undefined, 'GwyhModule.forRoot()'],
  ['edge', 'GwyhModule.forRoot({ name: "edge" })'],
])('a registered client of the module %s names the remedy if that module is missing', async (module, remedy) => {
  const imports = [GwyhModule.registerClients([{ name: 'MAIL', service: 'mail', module }])];
  await expect(context(moduleOf({ imports }))).rejects.toThrow(
    `The client "MAIL" finds no GwyhModule. Import ${remedy}`,
  );
});

describe('an application context', () => {
  it('logs what it serves', async () => {
    expect((await start()).logger.of('log')).toContainEqual(expect.stringMatching(/paid, mail\.\*.*"none"/));
  });

  it('sends but serves nothing with handlers: none', async () => {
    const seeder = await start({ handlers: 'none' });
    seeder.client.emit('paid', 1);
    await expect(seeder.cluster.network.until(lastValueFrom(seeder.client.send('mail.a')))).rejects.toThrow(
      GwyhNoHandlerError,
    );
    await seeder.cluster.settle();
    expect([seeder.calls, seeder.client.metrics().emitsAccepted]).toEqual([[], 1]);
    expect(seeder.logger.lines.filter(line => line.includes('paid') && !line.startsWith('debug'))).toEqual([]);
  });

  it('applies GWYH_HANDLERS=none to named modules and standalone servers', async () => {
    vi.stubEnv('GWYH_HANDLERS', 'none');
    const imports = [GwyhModule.forRoot({ name: 'edge' })];
    const controllers = [handler(EventPattern('paid', gwyhTransport('edge')), () => undefined)];
    const cluster = await startCluster(1, () => context(moduleOf({ imports, controllers })));
    expect(cluster.apps[0].get('GwyhServer:edge').patterns).toEqual([]);
    const server = new GwyhServer();
    server.addHandler('paid', async () => undefined, true);
    expect(server.patterns).toEqual([]);
  });
});

describe('an unknown Nest', () => {
  it.each([
    [NestMicroservice, 'createServer', undefined],
    [NestMicroservice, 'registerListeners', undefined],
    [InstanceWrapper, 'getStaticTransientInstances', undefined],
    [RpcExceptionsHandler, 'handle', undefined],
    [InterceptorsConsumer, 'intercept', undefined],
    [InterceptorsConsumer, 'intercept', async () => 'takes other arguments'],
  ])('fails the start (%#)', async ({ name, prototype }, method, replacement) => {
    await start();
    const original = prototype[method];
    onTestFinished(() => void (prototype[method] = original));
    prototype[method] = replacement;
    await expect(start()).rejects.toThrow(`installed version of Nest: ${name}.${method}() is not as expected`);
  });

  it('is told to upgrade if it is older than Nest 11', () => {
    const status = Object.getOwnPropertyDescriptor(ClientProxy.prototype, 'status');
    onTestFinished(() => void Object.defineProperty(ClientProxy.prototype, 'status', status));
    delete ClientProxy.prototype.status;
    expect(() => setHookOrder({}, 'stop-first')).toThrow(/has Nest 10 or older\. Upgrade Nest/);
  });

  it.each([
    [{}, 'ModuleRef.container'],
    [{ container: { getModules: () => new Map() } }, 'Module.distance'],
  ])('is reported when its container differs (%#)', (moduleRef, part) => {
    expect(() => setHookOrder(moduleRef, 'stop-first')).toThrow(`${part} is not as expected`);
  });
});

describe("a broker's wildcard", () => {
  it.each([
    ['Redis', ['cache:*', 'user*.>']],
    ['RabbitMQ', ['order.#', '#.paid', '*.#.eu', '#']],
    ['MQTT', ['sensor/+/status', '+/status', 'sensor/+', 'sensor/#']],
  ])('draws one warning with the patterns of %s', async (_broker, patterns) => {
    expect(await warningsOf({}, ...[...patterns, 'paid', patterns[0]].map(pattern => on(pattern)))).toEqual([
      expect.stringContaining(`matched literally: ${patterns.join(', ')}. `),
    ]);
  });

  it('is not seen in ordinary names', async () => {
    const names = ['ready?', 'items[0]', 'cache.*', 'cache:user', 'lang.c#', 'lang/c++', 'chat.#news', '+', 'math.+'];
    expect(await warningsOf({}, ...[...names, 'app/#/home', { cmd: '*' }].map(name => on(name)))).toEqual([]);
  });

  it('draws no warning if another transport of the application gets the handler too', async () => {
    const controllers = [on('sensor/+'), on('cache:*'), handler(EventPattern('order.#', GWYH_TRANSPORT), () => {})];
    expect((await start({}, { controllers }, hybrid)).logger.of('warn')).toEqual([
      expect.stringContaining('matched literally: order.#. '),
    ]);
  });
});
