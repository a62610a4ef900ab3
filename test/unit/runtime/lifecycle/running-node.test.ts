import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Log } from '../../../../lib/shared/log.js';
import { INTERNALS } from '../../../../lib/runtime/lifecycle/internals.js';
import { RunningNode } from '../../../../lib/runtime/lifecycle/running-node.js';
import { Kind, NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { VACANT_MS } from '../../../../lib/runtime/network/fallback-socket.js';
import { udpNetwork } from '../../../../lib/runtime/network/udp-network.js';
import { bytes, NodeCluster } from '../../../support/nodes/node-cluster.js';

let cluster, node, other, running;
beforeEach(() => (cluster = new NodeCluster()));
afterEach(() => vi.restoreAllMocks());

const pass = ms => cluster.pass(ms, Math.min(ms, 500));

/** Starts a node, and then others. `running` is the core of the first. */
async function start(options = {}, others = [{}]) {
  const spy = vi.spyOn(RunningNode.prototype, 'start');
  [node, other] = await cluster.add([options, ...others]);
  [running] = spy.mock.contexts;
}

/** As if the engine had reported it. */
const report = event => running.pump.onEvent(event);
const missed = () => report({ type: 'missed', reason: 'lost', origin: { id: other.id, zone: other.zone }, count: 2 });

const count = () => Object.entries(node.metrics()).find(([name]) => /malformed/i.test(name))[1];

describe("the engine's report", () => {
  beforeEach(() => start());

  it.each([
    [{ type: 'narrow_path', maxBytes: 900 }, /above 900 bytes.*GWYH_NETWORK_MTU_TOO_SMALL/],
    [{ type: 'starved' }, /GWYH_CLUSTER_CPU_STARVATION/],
    [{ type: 'clock_skew', endpoint: { address: '10.9.0.1', port: 1 }, skewMs: 90_000 }, /by 90 s/],
    [{ type: 'runs_dropped' }, /GWYH_NETWORK_OFFLOAD_DISABLED/],
    [{ type: 'left_behind' }, /GWYH_EVENT_LISTENER_LEFT_BEHIND/],
    [{ type: 'missed', reason: 'lost', origin: undefined }, /GWYH_EVENT_MISSED/],
  ])('%j is logged, at the latest when the node closes', async (event, line) => {
    report({ id: other.id, origin: other.id, ...event });
    await cluster.outcome(node.close());
    expect(cluster.warnings).toEqual([expect.stringMatching(line)]);
  });

  it('of undelivered events is logged at once, and further ones when the node is ready again', () => {
    for (const count of [1, 2, 3]) report({ type: 'undelivered', count, sequence: 0 });
    expect(cluster.warnings).toEqual([expect.stringMatching(/^1 event was not delivered/)]);
    report({ type: 'ready', at: cluster.network.now() });
    expect(cluster.warnings.slice(1)).toEqual([expect.stringMatching(/^5 events were not delivered/)]);
  });

  it('of a lost message reaches the listeners', () => {
    const [message, lost] = [{ sequence: 1 }, []];
    node.on('messageLost', each => lost.push(each));
    report({ type: 'message_lost', message });
    expect(lost).toEqual([message]);
  });

  it('of a skipped gap raises a pending missed at once', () => {
    missed();
    expect(cluster.missed).toEqual([]);
    report({ type: 'gap_skipped' });
    expect(cluster.missed).toMatchObject([{ reason: 'lost', count: 2 }]);
  });

  it('of missed events is raised by a closing node too, which still handles the events behind the gap', async () => {
    const closing = node.close();
    missed();
    await cluster.outcome(closing);
    expect(cluster.missed).toMatchObject([{ reason: 'lost', count: 2 }]);
  });

  it('of a path is published, but only for a live member', async () => {
    const states = [];
    const listener = message => message.node === node.id && states.push(message.state);
    subscribe('gwyh:path', listener);
    const { id } = other;
    for (const isCut of [true, false]) report({ type: 'unicast_relayed', id, isCut });
    for (const reason of ['replaced', 'unreachable']) report({ type: 'unicast_failed', id, reason });
    report({ type: 'unicast_path', id, state: 'silent' });
    await Promise.resolve();
    const published = [...states];
    await cluster.outcome(other.close());
    await pass(100);
    states.length = 0;
    report({ type: 'unicast_path', id, state: 'responsive' });
    await Promise.resolve();
    unsubscribe('gwyh:path', listener);
    expect([published, states]).toEqual([['cut', 'responsive', 'unreachable', 'silent'], []]);
  });

  it('of a malformed profile is counted', () => {
    expect(count()).toBe(0);
    report({ type: 'unicast', from: other.id, kind: Kind.profiles, id: 0, body: Uint8Array.of(1), length: 1 });
    expect(count()).toBe(1);
    report({ type: 'unicast', from: other.id, kind: Kind.want, id: 0, body: NO_BYTES, length: 0 });
    expect(count()).toBe(1);
  });
});

it('a node moves to its preferred port at once while it is alone, later with a peer, and never while it closes', async () => {
  await start({}, []);
  const delays = [running.portMoveDelayMs];
  await cluster.add(1);
  delays.push(running.portMoveDelayMs);
  void node.close();
  expect([...delays, running.portMoveDelayMs]).toEqual([0, VACANT_MS, Infinity]);
});

it('a member is described with its link', async () => {
  await start();
  expect(node.members()).toMatchObject([
    { id: other.id, feed: true, subscriber: true, roundTripMs: expect.any(Number) },
  ]);
  expect(node.metrics()).toMatchObject({ socketOffload: 0, keyFileInvalid: 0 });
});

it('a closed node has no timer left', async () => {
  const { instance, options } = cluster.prepare({ peers: ['absent.test', '10.9.0.2'] });
  const timers = new Set();
  const { schedule } = instance.network;
  instance.network.schedule = (at, callback) => {
    const cancel = schedule(at, () => (timers.delete(cancel), callback()));
    timers.add(cancel);
    return () => (timers.delete(cancel), cancel());
  };
  await start(options, [{ bind: '10.9.0.2:6969' }]);
  node.channel('news', { sendAhead: true });
  node[INTERNALS].trackGaps('news', { opened() {}, closed() {}, expired() {} });
  expect([node.freezeCount, timers.size > 0]).toEqual([0, true]);
  cluster.instances[1].crash();
  await pass(8_000);
  await cluster.outcome(node.close());
  expect([node.freezeCount, timers.size]).toEqual([0, 0]);
});

/** The default network is virtual here. Returns a function that gives the codes that an exit would print. */
async function startOnDefaultNetwork(options, others) {
  const prepared = cluster.prepare(options);
  for (const [name, method] of Object.entries(prepared.instance.network))
    if (typeof method === 'function') vi.spyOn(udpNetwork, name).mockImplementation(method);
  await start(
    { ...prepared.options, network: udpNetwork },
    others.map(each => ({ peers: [prepared.options.bind], ...each })),
  );
  const { logger } = node[INTERNALS];
  // The applications of other test files share the listener.
  vi.spyOn(Log.prototype, 'isMuted').mockImplementation(function () {
    return this !== logger;
  });
  return () => {
    const problems = [];
    vi.spyOn(logger, 'to').mockReturnValue({ warn: (_, line) => problems.push(/exits (\w+ \w+)/.exec(line)[1]) });
    for (const listener of process.listeners('exit')) if (listener.name === 'warn') listener(0);
    return problems;
  };
}

const broadcast = (size = 1) => void node.broadcast(Buffer.alloc(size)).catch(() => {});
const emit = (pattern, size = 1) => void node[INTERNALS].emitEvent(pattern, Buffer.alloc(size), undefined);

/** The other node listens to broadcasts and to "news", and is in a group for "job", whose handler never ends. */
async function startWithListener() {
  const exit = await startOnDefaultNetwork({}, [{}]);
  other[INTERNALS].announceInterest({}, { names: ['news'], wildcards: [] });
  other[INTERNALS].joinGroups([{ group: 'g', pattern: 'job', wildcards: false, attempts: 1 }], () => true);
  await pass(6_000);
  return exit;
}

describe('a process that exits', () => {
  afterEach(() => cluster.outcome(node.close()));

  it.each([
    [1, ['with unsent']],
    [0, []],
  ])('with an unsent event and %i other instances warns of %j', async (count, problems) => {
    const exit = await startOnDefaultNetwork({}, Array(count).fill({}));
    expect(exit()).toEqual([]);
    void node[INTERNALS].emitToService({ service: 'absent', timeoutMs: 10 }, 'job', bytes(), undefined);
    expect(exit()).toEqual(problems);
  });

  it.each([
    ['a broadcast', broadcast],
    ['an event for a listener', () => emit('news')],
  ])('warns of %s until it has left the socket, even if it is not confirmed', async (_, send) => {
    const exit = await startWithListener();
    cluster.isolate(other);
    send();
    await cluster.network.run(50);
    expect(exit()).toEqual([]);
    running.socket.queuedBytes = 1;
    expect(exit()).toEqual(['with unsent']);
    running.socket.queuedBytes = 0;
    // The first of a turn leaves at once.
    for (let i = 0; i < 2; i++) send();
    expect(exit()).toEqual(['with unsent']);
  });

  it.each([
    ['a broadcast that a full window holds back', () => broadcast(60_000)],
    ['an event that a full window holds back', () => emit('news', 60_000)],
    ['a job that is not finished', () => emit('job')],
  ])('warns of %s', async (_, send) => {
    const exit = await startWithListener();
    cluster.isolate(other);
    send();
    await cluster.network.run(50);
    expect(exit()).toEqual(['with unsent']);
  });

  it('without a link warns only once it has an unconfirmed event', async () => {
    const exit = await startOnDefaultNetwork({ peers: ['10.9.0.2'] }, []);
    expect(exit()).toEqual([]);
    broadcast();
    await pass(50);
    expect(exit()).toEqual(['with unsent']);
  });

  it.each([
    ['warns', {}, {}, ['without leaving']],
    ['does not warn as a visitor', { zone: 'gwyh-visitor' }, {}, []],
    ['does not warn if that is a visitor', {}, { tags: { 'gwyh-visitor': 'test' } }, []],
  ])('while another node has a cache %s, until it has announced its end', async (_, own, others, problems) => {
    const exit = await startOnDefaultNetwork(own, [others]);
    other.channel('gwyh.cache').onBroadcast(() => {});
    await pass(1_000);
    expect(exit()).toEqual(problems);
    node[INTERNALS].shutdown.announceEnd();
    expect(exit()).toEqual([]);
  });
});

it.each([
  [false, true],
  [true, undefined],
])('a node with observer: %s announces itself as an heir, once: %s', async (observer, expected) => {
  await start({}, []);
  const internals = (await cluster.start({ observer })).node[INTERNALS];
  await pass(1_000);
  const { handlers } = running.messaging.events.services.parts;
  const changed = vi.spyOn(handlers, 'changed');
  for (const each of [node[INTERNALS], node[INTERNALS], internals]) each.becomeHeir();
  await pass(1_000);
  const { handling } = running.messaging.directory.profileOf(cluster.nodes[1].id).catalog;
  expect([handling.heir, changed.mock.calls.length]).toEqual([expected, 1]);
});

it('a broadcast on a channel before the start is counted as waiting, and is rejected if the node closes first', async () => {
  node = cluster.create();
  const sending = node.channel('news').broadcast(bytes('abc'));
  expect(node.metrics()).toMatchObject({ broadcastsWaiting: 1, broadcastsWaitingBytes: 3 });
  void node.close();
  expect(await cluster.outcome(sending)).toMatchObject({ name: 'GwyhClosedError' });
});

it('a backlog slows other emitters, their gossip only for events, and nobody once the node closes', async () => {
  await start();
  const behind = vi.spyOn(running.engine, 'handlersBehind');
  const inLane = vi.spyOn(running.messaging.events.receiver, 'handlersBehind');
  for (const [id, lane] of [
    [other.id, ''],
    [other.id, 'news'],
    [node.id, ''],
  ])
    running.handlersBehind(id, lane);
  void node.close();
  running.handlersBehind(other.id, '');
  expect([behind.mock.calls.map(call => call[1]), inLane.mock.calls]).toEqual([
    [other.id],
    [
      [other.id, ''],
      [other.id, 'news'],
    ],
  ]);
});

it.each([{ type: 'seed_vacant' }, { type: 'unready' }])('the report %j has the seeds looked up again', async event => {
  cluster.network.names.set('seed.test', ['10.9.0.2']);
  await start({ peers: ['seed.test'] }, [{ bind: '10.9.0.2:6969' }]);
  await pass(3_000);
  const resolve = vi.spyOn(cluster.network, 'resolve');
  report(event);
  await pass(1);
  expect(resolve.mock.calls).toEqual([['seed.test']]);
});

it("a member's changes are published, and its zone is compared with the own one", async () => {
  const states = [];
  const listener = message => message.node === cluster.nodes[0].id && states.push(message.state);
  subscribe('gwyh:member', listener);
  await start({ zone: 'eu' }, [{ zone: 'EU' }]);
  await cluster.outcome(other.close());
  await pass(100);
  unsubscribe('gwyh:member', listener);
  expect([states, cluster.instances[0].warnings]).toEqual([
    ['up', 'left'],
    [expect.stringContaining('Zones "eu" and "EU"')],
  ]);
});

it('new keys are logged with their fingerprints', async () => {
  const lines = [];
  await start({ logger: { log: line => lines.push(line), warn() {}, error() {} } }, []);
  await cluster.outcome(node.rotateKeys([`hex:${'7d19c0e5'.repeat(8)}`]));
  const [, keys] = /^Keys replaced: (.*)\.$/.exec(lines.at(-1));
  expect(lines[0]).toMatch(/^Listening on .*key/);
  expect(lines[0]).not.toContain(keys);
});

it('the error of an observer of replies is logged and counted', async () => {
  await start();
  other.serve('ask', () => bytes());
  const fail = vi.fn<() => void>().mockImplementation(() => {
    throw new Error('No.');
  });
  node.requestStream('ask', bytes(), { next() {}, complete: fail, error() {} }, { member: other.id });
  await pass(1_000);
  expect([node.metrics().listenerErrors, cluster.warnings]).toEqual([
    1,
    [expect.stringContaining('A listener threw: Error: No.')],
  ]);
});

it('a request of a node that has never joined names the silent seeds', async () => {
  ({ node } = await cluster.start({ peers: ['10.9.0.2'] }));
  await pass(16_000);
  const error = await cluster.outcome(node.request('ask', bytes(), { timeoutMs: 100 }));
  expect(error.message).toContain('No response from the seeds (10.9.0.2');
});

it('the open requests in both directions end when the stream to their member is discarded', async () => {
  await start();
  const requests = [];
  for (const each of [node, other]) each.serve('ask', request => (requests.push(request), new Promise(() => {})));
  await pass(500);
  const [own] = [
    [node, other],
    [other, node],
  ].map(([from, to]) => from.request('ask', bytes(), { member: to.id }).catch(error => error));
  await pass(100);
  expect(node.metrics()).toMatchObject({ requestsPending: 1, requestsRunning: 1 });
  report({ type: 'unicast_failed', id: other.id, reason: 'unreachable' });
  expect([node.metrics(), await own]).toMatchObject([
    { requestsPending: 0, requestsRunning: 0 },
    { name: expect.stringMatching(/^Gwyh/) },
  ]);
  expect(requests.find(({ from }) => from.id === other.id).signal.aborted).toBe(true);
});
