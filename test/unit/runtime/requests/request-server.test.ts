import { describe, expect, it, vi } from 'vitest';
import { bytes, text } from '../../../support/nodes/node-cluster.js';
import { countsOf, figuresOf, startNodes } from './lab.js';

const failing = () => {
  throw new TypeError('no');
};

/** A handler whose promises stay pending until the test calls one of `ends`. */
function serveSlowly(node, options = {}) {
  const [started, ends] = [[], []];
  node.serve(
    'slow',
    request => new Promise((resolve, reject) => (started.push(request), ends.push({ resolve, reject }))),
    options,
  );
  return { started, ends };
}

it('what a handler returns or throws ends its request, and frees its slot', async () => {
  const { cluster, server, ask } = await startNodes();
  const handlers = [
    () => bytes('a'),
    async () => bytes('b'),
    failing,
    async () => failing(),
    () => Promise.reject('text'),
  ];
  server.serve('each', request => handlers[text(request.payload)](), { concurrency: 1 });
  const calls = [0, 1, 2, 3, 4, 0].map(i => ask({ member: server.id }, { name: 'each', payload: bytes(i) }));
  await cluster.network.run(100);
  const ends = calls.map(({ heard, error }) => error?.message.split('failed: ')[1] ?? heard[0]);
  expect(ends).toEqual(['a', 'b', '"no"', '"no"', '"text"', 'a']);
  const lastError = { name: 'Error', message: 'text' };
  expect(server.statistics().patterns[1]).toMatchObject({ count: 6, errors: 3, open: 0, backlog: 0, lastError });
});

it('a handler learns of a cancellation in each way once, also if it asks late', async () => {
  const { network, server, open, ask } = await startNodes();
  const calls = [ask(), ask(), ask()];
  const [early, late, ended] = open;
  const listener = vi.fn<() => void>();
  const { signal } = early;
  for (const each of [failing, listener]) early.onCancel(each);
  ended.onCancel(listener);
  expect([signal.aborted, listener.mock.calls.length]).toEqual([false, 0]);
  ended.end();
  ended.end('text');
  for (const { cancel } of calls) cancel();
  network.advance(20);
  late.onCancel(listener);
  late.fail('too late');
  expect([signal.aborted, late.signal.aborted, ended.isCancelled, listener.mock.calls.length]).toEqual([
    true,
    true,
    false,
    2,
  ]);
  expect([server.metrics().listenerErrors, server.statistics().patterns[0].lastError]).toEqual([1, undefined]);
});

it('a cancelled handler keeps its slot until it ends, and a request that is given up meanwhile never runs', async () => {
  const { cluster, server, ask } = await startNodes();
  const { started, ends } = serveSlowly(server, { concurrency: 1 });
  const calls = [...'abc'].map(payload => ask({ member: server.id }, { name: 'slow', payload: bytes(payload) }));
  for (const { cancel } of calls.slice(0, 2)) cancel();
  await cluster.pass(20);
  expect([countsOf(server), server.statistics().patterns[1]]).toMatchObject([
    { Served: 1, Running: 1, Shed: 1 },
    { open: 0, backlog: 1, count: 1 },
  ]);
  ends[0].resolve();
  await cluster.pass(20);
  expect(started.map(({ payload }) => text(payload))).toEqual(['a', 'c']);
});

describe('the memory of a server', () => {
  const OPTIONS = { maxSendQueueBytes: 2 ** 22, maxMessageBytes: 2 ** 16 };

  it('counts what a handler retains, until the handler ends although it was cancelled', async () => {
    const { cluster, server, ask } = await startNodes([OPTIONS]);
    const { started, ends } = serveSlowly(server);
    const send = () => ask({ member: server.id }, { name: 'slow', payload: Buffer.alloc(976) });
    const first = send();
    started[0].retain(2 ** 22 - 2_000);
    const refused = [send()];
    first.cancel();
    refused.push(send());
    expect([refused.map(({ heard }) => heard[0]), ask().heard]).toEqual([['GwyhBusyError', 'GwyhBusyError'], []]);
    ends[0].resolve();
    await cluster.pass(1);
    started[0].retain(2 ** 22);
    expect([send().heard, countsOf(server)]).toEqual([[], { Served: 3, Running: 2, Refused: 2 }]);
  });

  it('is free again when a request has ended', async () => {
    const { cluster, server, open, ask } = await startNodes([OPTIONS]);
    server.serve('quick', async request => (request.retain(2 ** 22), bytes()));
    server.serve('quicker', async request => (request.retain(2 ** 22), request.end()));
    for (const name of ['job', 'quick', 'quicker', 'job', 'quick', 'quicker']) {
      const call = ask({ member: server.id }, { name });
      open[0]?.retain(2 ** 22);
      open.pop()?.end();
      await cluster.network.run(20);
      expect(call.heard.at(-1)).toBe('complete');
    }
  });

  it('may be used up while a request waits, which then goes back to its caller', async () => {
    const { cluster, server, ask } = await startNodes([OPTIONS]);
    const { started, ends } = serveSlowly(server, { concurrency: 1 });
    const calls = [1, 2, 3].map(() => ask({ member: server.id }, { name: 'slow' }));
    started[0].retain(2 ** 22);
    ends[0].resolve();
    await cluster.network.run(20);
    expect(calls.map(({ heard }) => heard[0])).toEqual([undefined, 'GwyhBusyError', 'GwyhBusyError']);
    expect(countsOf(server)).toEqual({ Served: 1, Running: 1, Refused: 2 });
  });

  it('ends a stream that writes half of the send queue without a pause', async () => {
    const { open, ask } = await startNodes([OPTIONS]);
    const call = ask();
    let writes = 0;
    for (; !open[0].isCancelled && writes < 99; writes++) open[0].write(Buffer.alloc(2 ** 16));
    call.cancel();
    expect(writes).toBeGreaterThan(31);
    expect(writes).toBeLessThan(36);
  });
});

describe('a drain', () => {
  it('refuses advertised names, serves the others, and ends with the last handler', async () => {
    const { cluster, server, open, ask } = await startNodes();
    server.serve('hidden', () => bytes('a'), { advertise: false });
    server.serve('inner', () => bytes('b'));
    ask();
    const drained = vi.fn<() => void>();
    void server.drain().then(drained);
    const names = ['job', 'hidden'].map(name => ask({ member: server.id }, { name }));
    const own = ask({}, { name: 'inner', from: server });
    await cluster.pass(100);
    expect([...names, own].map(({ heard }) => heard[0])).toEqual(['GwyhBusyError', 'a', 'b']);
    expect(drained).not.toHaveBeenCalled();
    open[0].end();
    await cluster.network.run(10);
    expect(drained).toHaveBeenCalled();
    expect(ask({}, { name: 'inner', from: server, ms: 300 }).heard).toEqual(['GwyhNoHandlerError']);
  });

  it.each([
    ['a caller', true, 1_000],
    ['a member that has not called', false, 20],
  ])('waits a limited time for %s that does not confirm it', async (_, hasCalled, waitMs) => {
    const { cluster, network, instances, server, open, ask } = await startNodes();
    if (hasCalled) ask();
    open[0]?.end();
    instances[0].stall();
    const startedAt = network.now();
    await cluster.outcome(server.drain());
    expect(network.now() - startedAt).toSatisfy(ms => ms >= waitMs && ms < waitMs + 20);
  });

  it.each([
    ['goes to another replica', 'shop', [0, 1]],
    ['stays if only another service has its name', 'other', [0]],
  ])('begins: a request that waits for a slot %s', async (_, service, runs) => {
    const { cluster, server, servers, ask } = await startNodes([{ service: 'shop' }, { service, zone: 'far' }]);
    const handlers = servers.map(node => serveSlowly(node, { concurrency: 1 }));
    await cluster.pass(100);
    const calls = [1, 2].map(() => ask({}, { name: 'slow' }));
    calls.push(ask({ member: server.id }, { name: 'slow', from: server }));
    void server.drain();
    await cluster.pass(100);
    expect(handlers.flatMap(({ started }, i) => started.map(() => i))).toEqual(runs);
    expect(calls.flatMap(({ heard }) => heard)).toEqual([]);
  });
});

it('a server that closes tells its callers which handlers may have run', async () => {
  const { cluster, server, open, ask } = await startNodes([{ closeTimeoutMs: 100 }]);
  const { started } = serveSlowly(server, { concurrency: 1 });
  const calls = ['job', 'slow', 'slow'].map(name => ask({ member: server.id }, { name }));
  await cluster.outcome(server.close());
  await cluster.pass(20);
  expect(calls.map(({ heard }) => heard[0])).toEqual(['GwyhMemberLostError', 'GwyhMemberLostError', 'GwyhBusyError']);
  expect([open[0].isCancelled, started.length]).toEqual([true, 1]);
});

it('a request stays open for as long as its caller confirms it', async () => {
  const { network, caller, open, ask } = await startNodes([]);
  caller.serve('job', request => void open.push(request));
  const call = ask({ timeoutMs: 99_000 }, { ms: 70_000 });
  open[0].end();
  network.advance(20);
  expect(call.heard).toEqual(['complete']);
});

describe('a one-way message', () => {
  it('runs its handler in order, cannot be answered, and is counted on both sides', async () => {
    const { cluster, caller, server, open } = await startNodes();
    for (const payload of 'ab') await caller.sendTo(server.id, 'job', bytes(payload));
    await cluster.pass(20);
    expect(open.map(each => [text(each.payload), each.from.id, each.write(bytes())])).toEqual(
      [...'ab'].map(payload => [payload, caller.id, false]),
    );
    expect([figuresOf(caller), figuresOf(server), countsOf(server)]).toEqual([
      { count: 2 },
      { count: 2 },
      { Served: 2 },
    ]);
  });

  it('is refused without a handler or if it is too large, and its failure is logged', async () => {
    const { cluster, caller, server } = await startNodes([{ maxMessageBytes: 1_024 }]);
    server.serve('throws', failing);
    server.serve('rejects', async () => failing());
    const messages = [
      ['other', 0],
      ['job', 1_025],
      ['job', 1_024],
      ['throws', 0],
      ['rejects', 0],
    ];
    for (const [name, length] of messages) await caller.sendTo(server.id, name, Buffer.alloc(length));
    await cluster.pass(20);
    expect([countsOf(server), server.metrics().listenerErrors]).toEqual([{ Served: 3, Refused: 2 }, 2]);
  });

  it('needs a member that has not left, but may be for one that is not known yet', async () => {
    const { cluster, caller, server } = await startNodes();
    await cluster.outcome(server.close());
    await cluster.pass(20);
    const outcomes = await Promise.allSettled(
      [server.id, undefined, '0'.repeat(32)].map(id => caller.sendTo(id, 'job', bytes())),
    );
    expect(outcomes.map(({ reason }) => reason?.name)).toEqual(['GwyhMemberLostError', 'GwyhOptionsError', undefined]);
  });

  it('is refused once its member has half of the send queue', async () => {
    const { instances, caller, server } = await startNodes([{}], {
      maxSendQueueBytes: 2 ** 22,
      maxMessageBytes: 2 ** 20,
    });
    instances[1].stall();
    const outcomes = await Promise.allSettled(
      [1, 2, 3].map(() => caller.sendTo(server.id, 'job', Buffer.alloc(2 ** 20))),
    );
    expect(outcomes.map(({ reason }) => reason?.name)).toEqual([undefined, undefined, 'GwyhQueueFullError']);
  });
});

it.each([
  ['a one-way message', ({ caller, server }) => (void caller.sendTo(server.id, 'job', bytes()), caller)],
  ['a reply', ({ server, open }) => (open[0].end(), server)],
])('close() waits until %s has been acknowledged', async (title, send) => {
  const lab = await startNodes();
  const { cluster, network, instances, open, ask } = lab;
  const call = title === 'a reply' ? ask() : undefined;
  await (call && (void lab.server.drain(), network.run(20)));
  cluster.cut(...instances);
  const closing = send(lab).close();
  await network.run(700);
  network.heal();
  await cluster.outcome(closing);
  expect([open.length, call?.heard[0]]).toEqual([1, call && 'complete']);
});
