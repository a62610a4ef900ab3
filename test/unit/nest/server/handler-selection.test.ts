import { setTimeout as pause } from 'node:timers/promises';
import { Controller, Injectable, Scope } from '@nestjs/common';
import { APP_GUARD, NestFactory } from '@nestjs/core';
import { EventPattern, Transport } from '@nestjs/microservices';
import { describe, expect, it } from 'vitest';
import {
  getGwyhToken,
  gwyh,
  GWYH_TRANSPORT,
  GwyhClientProxy,
  GwyhModule,
  GwyhNode,
  GwyhServer,
  gwyhTransport,
  InjectGwyh,
} from '../../../../lib/index.js';
import { handler, HAS_HOOKS, moduleOf, startCluster } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';

/** One application, whose handlers are given as the arguments of `@EventPattern()` by label. */
async function start(options, patterns, { imports = [], providers = [], boot = module => module } = {}) {
  const logger = new MemoryLogger();
  const calls = [];
  const controllers = Object.entries(patterns).map(([label, args]) =>
    handler(EventPattern(...args), (_, context) => void calls.push(`${label} ${context.getPattern()}`)),
  );
  const root = GwyhModule.forRoot({ logger, deliverToSelf: true, ...options });
  const cluster = await startCluster(1, boot(moduleOf({ imports: [root, ...imports], controllers, providers })));
  const [app] = cluster.apps;
  const emit = async (pattern, client = app.get(GwyhClientProxy)) => {
    client.emit(pattern);
    await cluster.network.run(10);
    return calls.splice(0);
  };
  return { app, emit, calls, warnings: logger.of('warn') };
}

describe('wildcards', () => {
  const patterns = { one: ['cache.*'], rest: ['cache.>'], exact: ['cache.user'], both: [['*.user', 'cache.user']] };

  it.each([
    ['cache.user', ['exact', 'both', 'one', 'rest']],
    ['cache.order', ['one', 'rest']],
    ['cache.*', ['one', 'rest']],
    ['cache.user.42', ['rest']],
    ['cache', []],
  ])('%s runs %j once each', async (name, labels) => {
    const { emit, warnings } = await start({}, patterns);
    for (let i = 0; i < 2; i++) expect(await emit(name)).toEqual(labels.map(label => `${label} ${name}`));
    expect(warnings).toEqual([]);
  });

  it('are literal if the option is false', async () => {
    const { emit, warnings } = await start({ wildcards: false }, patterns);
    expect(await emit('cache.order')).toEqual([]);
    expect(await emit('cache.*')).toEqual(['one cache.*']);
    expect(warnings).toEqual([]);
  });

  it('do not apply inside object patterns', async () => {
    const { emit } = await start({}, { object: [{ cmd: 'a.*.c' }] });
    expect(await emit({ cmd: 'a.b.c' })).toEqual([]);
  });

  it('run an inherited handler once per controller', async () => {
    let runs = 0;
    const Base = handler(EventPattern(['a.*', 'a.>']), () => runs++);
    @Controller()
    class Derived extends Base {}
    const imports = [moduleOf({ controllers: [Base, Derived] })];
    await (await start({}, {}, { imports })).emit('a.b');
    expect(runs).toBe(2);
  });
});

const bindings = {
  any: ['x'],
  ours: ['x', GWYH_TRANSPORT],
  redis: ['x', Transport.REDIS],
  edge: ['x', gwyhTransport('edge')],
};

const asMicroservice = module => async () => {
  const app = await NestFactory.createMicroservice(module, { ...gwyh, logger: false });
  await app.listen();
  return app;
};

it.each([undefined, asMicroservice])('handlers: explicit serves only bound handlers (%#)', async boot => {
  const { emit } = await start({ handlers: 'explicit' }, bindings, { boot });
  expect(await emit('x')).toEqual(['ours x']);
});

describe.each([Scope.DEFAULT, Scope.REQUEST])('a global guard of scope %i', scope => {
  class Guard {
    canActivate = () => false;
  }
  const providers = [{ provide: APP_GUARD, useClass: Guard, scope }];

  it('draws one warning that names the patterns', async () => {
    const { warnings } = await start({}, { a: ['refund'], b: ['ship'] }, { providers });
    expect(warnings).toEqual([expect.stringMatching(/guards.*refund, ship.*inheritAppConfig/)]);
  });

  it.each([{ inheritAppConfig: true }, { inheritAppConfig: false }, { handlers: 'explicit' }])(
    'draws none with %j',
    async options => {
      expect((await start(options, { a: ['refund'] }, { providers })).warnings).toEqual([]);
    },
  );
});

describe('several clusters', () => {
  it.each([
    GwyhModule.forRoot({ name: 'edge', deliverToSelf: true }),
    GwyhModule.forRootAsync({ name: 'edge', useFactory: () => ({ deliverToSelf: true }) }),
  ])('have their own providers and handlers if named (%#)', async edge => {
    @Injectable()
    class Service {
      constructor(@InjectGwyh('edge') readonly client) {}
    }
    const { app, emit, warnings } = await start({}, bindings, { imports: [edge], providers: [Service] });
    expect(await emit('x')).toEqual(['any x', 'ours x']);
    expect(await emit('x', app.get(Service).client)).toEqual(['edge x']);
    expect([app.get(GwyhNode).cluster, app.get(getGwyhToken('edge', GwyhNode)).cluster]).toEqual(['default', 'edge']);
    expect(warnings).toEqual([]);
  });

  it('draw a warning if unnamed', async () => {
    const logger = new MemoryLogger();
    await start({ logger }, {}, { imports: [GwyhModule.forRoot({ cluster: 'b', logger })] });
    expect(logger.of('warn')).toEqual([expect.stringContaining('gwyhTransport(name)')]);
  });

  it('need distinct, non-empty names', async () => {
    await expect(start({ name: 'a' }, {}, { imports: [GwyhModule.forRoot({ name: 'a' })] })).rejects.toThrow(
      'has this name',
    );
    expect(() => GwyhModule.forRoot({ name: '' })).toThrow('non-empty');
  });
});

it.runIf(HAS_HOOKS)('close() waits for an event that is in an async start hook', async () => {
  const { app, emit, calls } = await start({}, { a: ['x'] });
  let proceed;
  app.get(GwyhServer).setOnProcessingStartHook((_id, _context, done) => new Promise(go => (proceed = go)).then(done));
  await emit('x');
  void pause(20).then(proceed);
  await app.get(GwyhServer).close();
  expect(calls).toEqual(['a x']);
});

it("the context has a deserializer's metadata", async () => {
  let headers;
  const imports = [
    moduleOf({ controllers: [handler(EventPattern('x'), (_, context) => (headers = context.getHeaders()))] }),
  ];
  const deserializer = { deserialize: async packet => ({ ...packet, metadata: { trace: '7' } }) };
  await (await start({ deserializer }, {}, { imports })).emit('x');
  expect(headers).toEqual({ trace: '7' });
});
