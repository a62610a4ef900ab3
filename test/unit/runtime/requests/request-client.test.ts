import { describe, expect, it } from 'vitest';
import { internalsOf } from '../../../../lib/runtime/node-internals.js';
import { bytes, NodeCluster } from '../../../support/nodes/node-cluster.js';
import { countsOf, figuresOf, startNodes } from './lab.js';

const UNKNOWN_ID = '0'.repeat(32);
const SMALL = { maxMessageBytes: 1_024 };
const LARGE = Buffer.alloc(1_025);

it.each([
  ['replies twice', request => (request.write(bytes('a')), request.end(bytes('b'))), ['a', 'b', 'complete'], 0],
  ['ends without a reply', request => request.end(), ['complete'], 0],
  ['fails', request => request.fail(new Error('no')), ['GwyhRemoteError'], 1],
  ['fails after a reply', request => (request.write(bytes('a')), request.fail('no')), ['a', 'GwyhRemoteError'], 1],
  ['replies with a string', request => request.end('text'), ['GwyhRemoteError'], 1],
  ['replies with too much', request => request.write(LARGE), ['GwyhMessageTooLargeError'], 1],
])('a request whose handler %s ends once, and is counted once on both sides', async (_, handle, heard, errors) => {
  const { network, caller, server, open, ask } = await startNodes([SMALL]);
  const call = ask({ timeoutMs: 100 });
  expect([countsOf(caller), countsOf(server)]).toEqual([
    { Sent: 1, Pending: 1 },
    { Served: 1, Running: 1 },
  ]);
  expect([caller, server].map(figuresOf)).toEqual([{ open: 1 }, { open: 1 }]);
  handle(open[0]);
  expect(open[0].write(bytes('late'))).toBe(false);
  open[0].end();
  network.advance(200);
  expect(call.heard).toEqual(heard);
  call.cancel();
  expect([countsOf(caller), countsOf(server)]).toEqual([{ Sent: 1, Failed: errors || undefined }, { Served: 1 }]);
  expect([caller, server].map(figuresOf)).toEqual(Array(2).fill({ count: 1, errors: errors || undefined }));
});

describe('the timeout', () => {
  it('fails the request, names the member, and cancels the handler', async () => {
    const { caller, server, open, ask } = await startNodes([{ service: 'shop' }]);
    const { error } = ask({ timeoutMs: 100 }, { ms: 120 });
    expect(error).toMatchObject({ name: 'GwyhTimeoutError', member: server.id, requestName: 'job' });
    expect(error.message).toMatch(/to node \w+ \("shop" on .*no reply within 100 ms/);
    expect([open[0].isCancelled, countsOf(caller)]).toEqual([true, { Sent: 1, Failed: 1, TimedOut: 1 }]);
    expect(caller.statistics().patterns).toMatchObject([
      { to: 'shop', errors: 1, lastError: { name: 'GwyhTimeoutError' } },
    ]);
  });

  it("ends with a stream's first reply, but request() cancels the rest", async () => {
    const { cluster, caller, open, ask } = await startNodes();
    const stream = ask({ timeoutMs: 100 });
    const single = caller.request('job', bytes());
    await cluster.pass(20);
    for (const request of open) request.write(bytes('a'));
    await cluster.pass(200);
    expect([stream.heard, (await single).payload.length]).toEqual([['a'], 1]);
    expect([open.map(({ isCancelled }) => isCancelled), countsOf(caller)]).toEqual([
      [false, true],
      { Sent: 2, Pending: 1 },
    ]);
  });
});

it('a message that exceeds the limit of its receiver fails with both sizes', async () => {
  const toServer = await startNodes([SMALL]);
  expect(toServer.ask({}, { payload: LARGE }).error).toMatchObject({ bytes: 1_025, limit: 1_024 });
  toServer.ask({}, { payload: LARGE.subarray(1) });
  expect(countsOf(toServer.server)).toEqual({ Refused: 1, Served: 1, Running: 1 });
  const { network, open, ask } = await startNodes([{}], SMALL);
  const call = ask();
  open[0].write(LARGE);
  network.advance(20);
  expect([call.error, open[0].isCancelled]).toMatchObject([{ bytes: 1_025, limit: 1_024 }, true]);
});

it('a request that cannot be sent says why', async () => {
  const { caller, servers, ask } = await startNodes([{ service: 'shop' }, { service: 'old' }], SMALL);
  void servers[1].drain();
  const cases = [
    [{}, 'no matching member serves this name', 'noMember'],
    [{ timeoutMs: 100 }, 'no matching member serves this name', 'noMember'],
    [{ member: servers[0].id }, `to node ${servers[0].id}`, 'unknownPattern'],
    [{ member: servers[0].id, service: 'shop' }, 'no matching member serves this name', 'unknownPattern'],
    [{ member: servers[1].id }, 'no matching member serves this name', 'noMember'],
    [{ service: 'shop' }, 'of service "shop" serves this name. Check the name', 'unknownPattern'],
    [{ service: 'shop', advertised: false }, `to node ${servers[0].id}`, 'unknownPattern'],
    [{ service: 'shop', zones: ['far'] }, 'Its members are starting', 'noMember'],
    [{ service: 'shop', tags: { a: 'b' } }, 'Its members are starting', 'noMember'],
    [{ service: 'old' }, 'Its members are starting', 'noMember'],
    [{ service: 'shops' }, 'Did you mean "shop"?', 'noMember'],
    [{ member: UNKNOWN_ID }, 'is not a live member'],
    [{ member: 'abc' }, 'Option "member"'],
    [{ member: [UNKNOWN_ID] }, 'Option "member"'],
    [{ signal: {} }, 'Option "signal"'],
    [{ signal: AbortSignal.abort(new Error('stopped')) }, 'stopped'],
    [{ idempotent: 1 }, 'Option "idempotent"'],
    [{ payload: 'text' }, 'Argument "payload"'],
    [{ payload: LARGE }, 'has 1025 bytes'],
  ];
  for (const [{ payload, ...options }, message, reason] of cases) {
    const { error } = ask(options, { name: 'other', payload, ms: 260 });
    expect([error.message, error.reason]).toEqual([expect.stringContaining(message), reason]);
  }
  expect(countsOf(caller)).toMatchObject({ Sent: 12, Failed: 12 });
});

it.each([
  ['has no handlers yet, and listens to every event', node => node.onBroadcast(() => {}), 'noMember'],
  ['listens to no event', () => {}, 'unknownPattern'],
  [
    'listens to some events',
    node => internalsOf(node).announceInterest({}, { names: ['a'], wildcards: [] }),
    'unknownPattern',
  ],
  [
    'listens to every event, and serves a name',
    node => (node.onBroadcast(() => {}), node.serve('a', () => {})),
    'unknownPattern',
  ],
])('a name counts as unknown only once its service knows its handlers: one that %s', async (_, prepare, reason) => {
  const cluster = new NodeCluster();
  const [node] = await cluster.add([{}, { service: 'shop' }], (each, i) => i === 1 && prepare(each));
  expect(await cluster.outcome(node.request('job', bytes(), { service: 'shop' }))).toMatchObject({ reason });
});

it('the same name in two namespaces, and the same request with other options, have routes of their own', async () => {
  const { network, servers, open, ask } = await startNodes([
    { service: 'a' },
    { zone: 'far', service: 'b', tags: { x: 'y' } },
  ]);
  servers[1].serve('job', () => bytes('other'), { namespace: 'library' });
  network.advance(100);
  for (const options of [{}, { zones: ['far'] }, { tags: { x: 'y' } }, { service: 'b' }, {}]) ask(options);
  expect(open.map(({ index }) => index)).toEqual([0, 1, 1, 1, 0]);
  expect(ask({ namespace: 'library' }).heard).toEqual(['other', 'complete']);
});

it('a request waits for a handler that is about to be announced, and counts as backlog meanwhile', async () => {
  const { network, caller, open, ask } = await startNodes([]);
  const calls = ['a', 'b'].map(payload => ask({}, { payload: bytes(payload) }));
  expect(figuresOf(caller)).toEqual({ backlog: 2 });
  caller.serve('job', request => void open.push(request));
  calls.push(ask({}, { payload: bytes('c'), ms: 1 }));
  // The node counts each as sent and as handled.
  expect([open.map(({ payload }) => String.fromCharCode(...payload)), figuresOf(caller)]).toEqual([
    [...'abc'],
    { open: 2 * 3 },
  ]);
  for (const { cancel } of calls) cancel();
  network.advance(1_000);
  expect([open.length, countsOf(caller)]).toEqual([3, { Sent: 3, Served: 3 }]);
});

it('a node that finds no cluster fails its requests at their timeout, and after 15 s at once', async () => {
  const cluster = new NodeCluster();
  const { node } = await cluster.start({ peers: ['10.9.9.9'] });
  const failures = [];
  for (const options of [{ timeoutMs: 100 }, {}]) {
    const startedAt = node.clock.now();
    const { message } = await cluster.outcome(node.request('job', bytes(), options));
    failures.push([message, Math.round(node.clock.now() - startedAt)]);
    cluster.network.advance(15_000);
  }
  const message = expect.stringContaining('has not joined a cluster. No response from the seeds (10.9.9.9:6969)');
  expect(failures).toEqual([
    [message, 100],
    [message, 0],
  ]);
});

describe('when the member that has a request', () => {
  it.each([
    ['once', {}, 1],
    ['at one other member if it is idempotent', { idempotent: true }, 2],
    ['once if it has replied', { idempotent: true, replies: true }, 1],
    ['once if it was named', { idempotent: true, isNamed: true }, 1],
  ])('crashes, the request runs %s', async (_, { replies, isNamed, ...options }, runs) => {
    const { network, instances, caller, servers, open, ask } = await startNodes([{}, {}, {}]);
    const call = ask({ ...options, timeoutMs: 99_000, member: isNamed && servers[0].id });
    if (replies) open[0].write(bytes('a'));
    for (let i = 0; i < runs; i++) {
      network.advance(20);
      const victim = instances[open[i].index + 1];
      victim.crash();
      network.advance(3_000);
      instances[0].reportClosedPort(victim.endpoint);
      network.advanceUntil(() => caller.members().length === 2 - i, 20_000);
    }
    network.advance(20);
    expect([open.length, call.error?.message]).toEqual([runs, expect.stringContaining('The handler may have run.')]);
    expect(countsOf(caller)).toEqual({ Sent: 1, Failed: 1, Rerouted: runs - 1 || undefined });
  });

  it('falls silent, the caller can cancel both runs, and later requests avoid that member', async () => {
    const { network, instances, caller, servers, open, ask } = await startNodes([{}, {}]);
    const call = ask({ idempotent: true });
    const silent = open[0].index;
    instances[silent + 1].freeze(1_500);
    network.advance(1_000);
    call.cancel();
    for (let i = 0; i < 4; i++) ask({ key: String(i) });
    expect(caller.statistics().avoided).toMatchObject([{ id: servers[silent].id, reason: 'unreachable' }]);
    network.advance(1_000);
    expect(open.map(({ index }) => index === silent)).toEqual([true, false, false, false, false, false]);
    expect(open.map(({ isCancelled }) => isCancelled)).toEqual([true, true, false, false, false, false]);
  });

  it('is the only one and falls silent, later requests wait for it until their timeout', async () => {
    const { network, instances, open, ask } = await startNodes();
    instances[1].freeze(1_500);
    ask({}, { ms: 1_000 });
    const [impatient, patient] = [100, 5_000].map(timeoutMs => ask({ timeoutMs, key: 'a' }));
    network.advance(1_000);
    expect([impatient.error.message, patient.heard, open.length]).toEqual([
      expect.stringContaining('The handler did not run.'),
      [],
      2,
    ]);
  });

  it('has just removed its handler, another member is asked', async () => {
    const { network, caller, servers, ask } = await startNodes([{}, { zone: 'far' }]);
    const [remove] = servers.map((node, i) => node.serve('other', () => bytes(i)));
    network.advance(100);
    remove();
    expect([ask({}, { name: 'other' }).heard, countsOf(caller)]).toEqual([['1', 'complete'], { Sent: 1, Rerouted: 1 }]);
  });
});

it('requests with one key go to one member, whatever its load', async () => {
  const { open, ask } = await startNodes([{}, {}]);
  for (let i = 0; i < 4; i++) ask({ key: 'a' });
  expect(new Set(open.map(({ index }) => index)).size).toBe(1);
});

it('open requests count against the send queue until they end', async () => {
  const { caller, ask } = await startNodes([{}], { maxSendQueueBytes: 65_536 });
  // Each takes 21,845 bytes with its name and its overhead, which is a third of the limit.
  const send = (extra = 0) => ask({ overheadBytes: 20_000 + extra }, { payload: Buffer.alloc(815) });
  const calls = [send(), send(), send(2), send()];
  calls[0].cancel();
  calls.push(send(), send());
  expect(calls.map(({ error }) => error?.name === 'GwyhQueueFullError')).toEqual([
    false,
    false,
    true,
    false,
    false,
    true,
  ]);
  expect(countsOf(caller)).toEqual({ Sent: 4, Failed: 2, Pending: 3 });
});

const next = () => {
  throw new Error('observer');
};

it("an error that a layer encodes as a reply counts in the statistics, and an observer's exception is logged", async () => {
  const { cluster, caller, open } = await startNodes();
  caller.requestStream('job', bytes(), { next }, { isFailure: () => true });
  await cluster.pass(20);
  open[0].end(bytes());
  await cluster.pass(20);
  expect([figuresOf(caller), caller.metrics().listenerErrors]).toEqual([{ count: 1, errors: 1 }, 1]);
});

it("a member without a handler is no failure of the library's own request", async () => {
  const { caller, server, ask } = await startNodes();
  expect(ask({ namespace: 'gwyh.cache', member: server.id }).heard).toEqual(['GwyhNoHandlerError']);
  expect(countsOf(caller)).toEqual({ Sent: 1 });
});

describe('close()', () => {
  it.each([
    ['waits for a reply', request => request.end(), ['complete'], true],
    ['does not wait for the rest of a stream', request => request.write(bytes('a')), ['a', 'GwyhClosedError'], true],
    ['fails a request after its own timeout', () => {}, ['GwyhClosedError'], false],
  ])('%s', async (_, handle, heard, isPrompt) => {
    const { cluster, caller, open, ask } = await startNodes([{}], { closeTimeoutMs: 400 });
    const call = ask();
    const closing = caller.close();
    await cluster.network.run(100);
    handle(open[0]);
    await cluster.network.run(100);
    expect(call.heard).toEqual(isPrompt ? heard : []);
    await cluster.outcome(closing);
    expect([call.heard, ask().error.message]).toEqual([heard, 'The node was closed. Create a new GwyhNode.']);
  });

  it('waits for a request that is about to find its member', async () => {
    const { cluster, caller, server, ask } = await startNodes();
    const call = ask({}, { name: 'late' });
    const closing = caller.close();
    await cluster.network.run(100);
    server.serve('late', () => bytes('a'));
    await cluster.outcome(closing);
    expect(call.heard).toEqual(['a', 'complete']);
  });

  it('does not wait for a cluster that has not answered', async () => {
    const cluster = new NodeCluster();
    const { node } = await cluster.start({ peers: ['10.9.9.9'] });
    const calls = Promise.allSettled([
      node.request('job', bytes()),
      node.requestAll('job', bytes()),
      node.findMembers('job'),
    ]);
    void node.close();
    expect((await cluster.outcome(calls)).map(({ reason }) => reason.name)).toEqual(Array(3).fill('GwyhClosedError'));
    expect(node.clock.now()).toBeLessThan(100);
  });
});
