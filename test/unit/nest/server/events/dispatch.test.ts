import { lastValueFrom, throwError } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhClientProxy, GwyhRecordBuilder, GwyhServer } from '../../../../../lib/index.js';
import { NodeCluster } from '../../../../support/nodes/node-cluster.js';
import { HAS_HOOKS } from '../../applications.js';
import { Peer } from '../../peer.js';
import { MemoryLogger } from '../../memory-logger.js';
import { listen, startPair, throwing } from '../../servers.js';

const keyed = (data, key = 'k') => new GwyhRecordBuilder().setData(data).setKey(key).build();
const containing = (...texts) => texts.map(text => expect.stringContaining(text));

/** The ways in which an event reaches a handler: its extras, and the client that sends it. */
const PATHS = [
  ['a broadcast', {}, client => client],
  ['an event for a queue group', { queue: 'g' }, client => client],
  ['an event for a service', {}, client => client.forService('shop')],
  ['a confirmed event', {}, client => client.forService('shop', { confirm: true })],
];

describe.each(PATHS)('%s', (_, extras, through) => {
  /** The handler of `a` takes as many ms as its data says. */
  async function startSlow(own = {}, options = {}) {
    const steps = [];
    const lab = await startPair((server, cluster) => {
      const handle = async ms => {
        steps.push(`begin ${ms}`);
        await cluster.sleep(ms);
        steps.push(`end ${ms}`);
      };
      server.addHandler('a', handle, true, { ...extras, ...own });
    }, options);
    async function emit(...events) {
      for (const event of events)
        through(lab.client)
          .emit('a', event)
          .subscribe({ error() {} });
      await lab.cluster.network.run(500);
    }
    return { ...lab, steps, emit };
  }

  it('waits for the earlier event of its key only, and leaves no counts behind', async () => {
    const { server, steps, emit } = await startSlow();
    await emit(keyed(50), keyed(10), keyed(20, 'other'));
    await emit(keyed(5));
    expect(steps.join()).toBe('begin 50,begin 20,end 20,end 50,begin 10,end 10,begin 5,end 5');
    expect(server.metrics()).toMatchObject({ eventsHandled: 4, eventsInFlight: 0, eventsWaiting: 0, handlerErrors: 0 });
  });

  it("waits for a slot of its handler's concurrency, also after an async deserializer", async () => {
    const deserializer = { deserialize: async event => ({ ...event, data: 2 * event.data }) };
    const { server, steps, emit } = await startSlow({ concurrency: 1 }, { deserializer });
    await emit(400, 5);
    expect(server.metrics()).toMatchObject({ eventsInFlight: 1, eventsWaiting: 1 });
    expect(server.metrics().eventsWaitingBytes).toBeGreaterThan(0);
    await emit();
    expect(steps.join()).toBe('begin 800,end 800,begin 10,end 10');
  });

  it('that a deserializer refuses is counted and logged, and frees its key', async () => {
    const deserializer = { deserialize: event => (event.data === 0 ? Promise.reject('no zeros') : event) };
    const { server, steps, warnings, emit } = await startSlow({}, { deserializer });
    await emit(keyed(0), keyed(1));
    expect(steps).toEqual(['begin 1', 'end 1']);
    expect(server.metrics().eventsUndecodable).toBeGreaterThan(0);
    expect(warnings).toContainEqual(expect.stringContaining('cannot be decoded: no zeros'));
  });

  it.runIf(HAS_HOOKS)('whose start hook fails is logged, and frees its key', async () => {
    const { server, steps, warnings, emit } = await startSlow();
    const hooks = [() => Promise.reject('no tracer')];
    server.setOnProcessingStartHook((_id, _context, run) => (hooks.pop() ?? run)());
    await emit(keyed(2), keyed(1));
    expect([steps, server.metrics().handlerErrors]).toEqual([['begin 1', 'end 1'], 1]);
    expect(warnings).toContainEqual(expect.stringContaining('could not be handled: no tracer'));
  });
});

it('the events of one key from two emitters do not overlap in a queue group', async () => {
  const steps = [];
  const { cluster, client } = await startPair((server, lab) => {
    const handle = () => (steps.push('begin'), lab.sleep(50).then(() => steps.push('end')));
    server.addHandler('a', handle, true, { queue: 'g' });
  });
  const other = new GwyhClientProxy((await cluster.add(1))[0]);
  for (const each of [client, other]) each.emit('a', keyed(1));
  await cluster.network.run(500);
  expect(steps.join()).toBe('begin,end,begin,end');
});

it('the lowest attempts of a pattern and group count, if the application accepts that they differ', async () => {
  vi.stubEnv('GWYH_MUTED_WARNINGS', 'GWYH_HANDLER_ATTEMPTS_DIFFER');
  onTestFinished(() => void vi.unstubAllEnvs());
  const attempts = [];
  const fail = (_, context) => Promise.reject(attempts.push(context.getAttempt()));
  const { cluster, client } = await startPair(server => {
    server.addHandler('a', fail, true, { queue: 'g', attempts: 2, backoff: { initialMs: 10 } });
    server.addHandler('a', () => {}, true, { queue: 'g', attempts: 3, backoff: { initialMs: 10 } });
  });
  client.emit('a');
  await cluster.network.run(500);
  expect(attempts).toEqual([1, 2]);
});

describe('a server that listens again after close()', () => {
  it('reports the gap', async () => {
    const { cluster, server } = await startPair(each => each.addHandler('a', () => {}, true));
    await cluster.outcome(server.close());
    await listen(server);
    await cluster.pass(500);
    expect(cluster.missed).toMatchObject([{ reason: 'lost' }]);
  });

  it.each([
    ['a queue group', true, { queue: 'g' }],
    ['requests', false, {}],
  ])('fails if it has served %s', async (_, isEvent, extras) => {
    const { cluster, server } = await startPair(each => each.addHandler('a', () => {}, isEvent, extras));
    await cluster.outcome(server.close());
    await expect(listen(server)).rejects.toThrow('Create a new node');
  });
});

async function start(handlers, extras = {}) {
  const { peer, node } = await Peer.start();
  const logger = new MemoryLogger();
  const server = new GwyhServer(node, { logger });
  for (const [pattern, handler] of Object.entries(handlers)) server.addHandler(pattern, handler, true, extras);
  await listen(server);
  return { peer, logger, server };
}

describe('a server without an application', () => {
  it.each([
    ['throws at once', throwing('No.'), 'could not be handled: No.'],
    ['returns a failing stream', () => throwError(() => new Error('No.')), 'No.'],
  ])('counts a handler that %s, and frees its slot', async (_, handler, text) => {
    const { peer, logger, server } = await start({ a: handler }, { concurrency: 1 });
    for (let i = 0; i < 2; i++) peer.deliver('a');
    expect(server.metrics()).toMatchObject({ handlerErrors: 2, eventsInFlight: 0, eventsWaiting: 0 });
    expect(logger.of('error')).toEqual(containing(text, text));
  });

  it('logs a hundred patterns without a handler at most', async () => {
    const { peer, logger } = await start({});
    for (let i = 0; i <= 100; i++) peer.deliver(String(i));
    expect(logger.of('debug')).toHaveLength(100);
  });
});

it('getHandlerByPattern() finds request handlers, and a handler without a pattern is refused', () => {
  const server = new GwyhServer(new NodeCluster().create(), { requests: true });
  server.addHandler('a', String);
  expect(['a', 'b'].map(pattern => server.getHandlerByPattern(pattern))).toEqual([String, null]);
  expect(() => server.addHandler(undefined, String)).toThrow('a handler has no pattern');
});

const handler = () => throwError(() => 'x'.repeat(2 ** 21));

it('a request fails with a log entry if its deserializer throws, or its error cannot be sent', async () => {
  const deserializer = {
    deserialize: request => (request.data === 'bad' ? Promise.reject(new Error('No.')) : request),
  };
  const { cluster, client, warnings } = await startPair(server => server.addHandler('a', handler), { deserializer });
  for (const data of ['bad', 'good'])
    expect(await cluster.outcome(lastValueFrom(client.send('a', data)))).toMatchObject({ name: 'GwyhRemoteError' });
  expect(warnings).toEqual(containing('Request "a" failed: Error: No.', 'maxMessageBytes'));
});
