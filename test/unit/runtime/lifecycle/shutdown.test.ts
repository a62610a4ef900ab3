// How long each step of a shutdown waits. Backlogs of busy handlers and kills have their own tests in `smoke`.
import { describe, expect, it } from 'vitest';
import { transportInternalsOf } from '../../../../lib/runtime/internal.js';
import { Workers } from '../../../simulation/groups/workers.js';
import { createComputingCluster, upTo } from '../../../support/nodes/computing-cluster.js';
import { alwaysGossip } from '../../../support/nodes/gossip-only.js';
import { bytes, NodeCluster, text } from '../../../support/nodes/node-cluster.js';

const closeTimeoutMs = 400;

/** The polls and the two announcements of a leave add a little to each wait. */
const about = ms => expect.toSatisfy(actual => actual >= ms - 10 && actual <= ms + 100);

const ask = (from, to, ms) => from.request('work', bytes(ms), { member: to.id }).catch(error => error);

/** Two nodes whose handlers of `work` take as many ms as their payload says. */
async function startPair(options = {}) {
  const cluster = new NodeCluster();
  const handled = [];
  const work = async ({ payload }) => {
    handled.push(text(payload));
    await cluster.sleep(Number(text(payload)));
    return bytes();
  };
  const [node, other] = await cluster.add([{ closeTimeoutMs, ...options }, {}], each => each.serve('work', work));
  async function durationOf(promise) {
    const startedAt = cluster.network.now();
    await cluster.outcome(promise);
    return cluster.network.now() - startedAt;
  }
  return { cluster, node, other, handled, durationOf };
}

describe.each([
  [200, 200],
  [10_000, closeTimeoutMs],
])('work of %i ms', (workMs, waitMs) => {
  it(`delays a drain by ${waitMs} ms, and a second one no further`, async () => {
    const { cluster, node, other, durationOf } = await startPair();
    void ask(other, node, workMs + 20);
    await cluster.network.run(20);
    expect([await durationOf(node.drain()), await durationOf(node.drain())]).toEqual([about(waitMs), 0]);
  });

  it(`in another node delays a close by ${waitMs} ms, of which the drain is a part`, async () => {
    const { cluster, node, other, durationOf } = await startPair();
    void ask(other, node, 150);
    const reply = ask(node, other, workMs + 20);
    await cluster.network.run(20);
    expect([await durationOf(node.close()), (await reply).name]).toEqual([
      about(waitMs),
      workMs === waitMs ? undefined : 'GwyhClosedError',
    ]);
  });
});

describe('a node that is cut off when it closes', () => {
  it.each([
    ['one-way message', (node, other) => node.sendTo(other.id, 'work', bytes(0))],
    ['broadcast', node => node.broadcast(bytes(0))],
  ])('delivers its last %s if the network returns within closeTimeoutMs', async (_, send) => {
    const { cluster, node, other, handled } = await startPair({ closeTimeoutMs: 4_000 });
    other.onBroadcast(payload => handled.push(text(payload)));
    await cluster.pass(500);
    cluster.isolate(node);
    void send(node, other);
    void cluster.sleep(1_500).then(() => cluster.network.heal());
    await cluster.outcome(node.close());
    expect(handled).toEqual(['0']);
  });

  it('delivers its last reply if the network returns within closeTimeoutMs', async () => {
    const { cluster, node, other } = await startPair({ closeTimeoutMs: 4_000 });
    const reply = ask(other, node, 100);
    await cluster.network.run(20);
    cluster.isolate(node);
    void cluster.sleep(1_500).then(() => cluster.network.heal());
    await cluster.outcome(node.close());
    expect(await cluster.outcome(reply)).not.toBeInstanceOf(Error);
  });

  it('gives its last broadcast up, and says so', async () => {
    const { cluster, node, other, durationOf } = await startPair();
    other.onBroadcast(() => {});
    await cluster.pass(500);
    cluster.isolate(node);
    void node.broadcast(bytes());
    expect(await durationOf(node.close())).toEqual(about(closeTimeoutMs));
    expect(cluster.instances[0].warnings).toEqual([expect.stringContaining('1 event was not delivered')]);
  });
});

it('a node that closes stays for the handshake of a newcomer, which then finds the others', async () => {
  const { cluster, node, other } = await startPair();
  cluster.network.conditions = () => ({ latencyMs: 30 });
  const newcomer = await cluster.start({ peers: [node.address.address] });
  await cluster.network.run(35);
  await cluster.outcome(node.close());
  await cluster.pass(2_000);
  expect(newcomer.node.members()).toMatchObject([{ id: other.id }]);
});

it('a listener learns that it has missed the gossip that a closing node has never sent', async () => {
  const { cluster, node, other } = await startPair({ closeTimeoutMs: 0 });
  other.onBroadcast(() => {});
  await cluster.pass(500);
  alwaysGossip(node);
  for (const _ of upTo(100)) node.broadcast(new Uint8Array(50_000)).catch(() => {});
  await cluster.outcome(node.close());
  await cluster.pass(10_000);
  expect(cluster.instances[1].missed).not.toEqual([]);
});

it('a short grace period still leaves a backlog of events 5 s', async () => {
  const { cluster, start } = createComputingCluster();
  const worker = await start('worker', each => each.onEvent('work', 200), { server: { gracePeriodMs: 1_000 } });
  const api = await start('api');
  await cluster.pass(3_000, 50);
  for (const id of upTo(20)) void api.emit('work', id);
  await cluster.pass(100);
  await cluster.outcome(worker.server.close());
  expect(worker.started).toEqual(upTo(20));
});

it('a node tells of its end once, and only while it runs', async () => {
  const { cluster, node, other } = await startPair();
  const unstarted = cluster.create();
  const ends = [];
  await cluster.outcome(other.close());
  for (const each of [unstarted, node, other]) {
    const internals = transportInternalsOf(each);
    internals.onEnd(() => ends.push(each.id));
    internals.shutdown.announceEnd();
    await cluster.outcome(Promise.all([internals.shutdown.endGracePeriod(), internals.shutdown.settleEvents()]));
  }
  expect(ends).toEqual([node.id]);
  expect([unstarted, node, other].map(each => transportInternalsOf(each).isEnding)).toEqual([false, true, false]);
});

/** An application that has its events for a service without replicas wait, each for this many ms. */
async function startWaiting(timeouts, options = {}) {
  const lab = await Workers.start(1, {}, { closeTimeoutMs, ...options });
  const emit = (timeoutMs, id, confirm = false) =>
    lab.emit(undefined, { id }, lab.shop.client.forService('absent', { timeoutMs, confirm })).subscribe({ error() {} });
  timeouts.forEach((ms, id) => emit(ms, id));
  await lab.pass(25);
  return { lab, emit, internals: transportInternalsOf(lab.shop.node) };
}

describe.each([true, false])('an application that stores dead letters (%s) closes', hasDeadLetters => {
  it.each([
    ['its last event has ended', [200], 200],
    ['no event has ended for closeTimeoutMs', [300, 60_000], 700],
    ['five times closeTimeoutMs have passed', [300, 600, 900, 1_200, 1_500, 1_800, 2_100, 2_400], 2_000],
  ])('when %s', async (_, timeouts, ms) => {
    const { lab } = await startWaiting(timeouts, { hasDeadLetters });
    expect(await lab.close(lab.shop)).toEqual(about(ms));
    expect(lab.givenUp).toHaveLength(hasDeadLetters ? timeouts.length : 0);
  });
});

it('the last instance of a cluster does not wait for an absent service', async () => {
  const { lab } = await startWaiting([60_000], { hasDeadLetters: false });
  await lab.close(lab.all[0]);
  expect(await lab.close(lab.shop)).toEqual(about(0));
});

it('an emitter that can wait no longer gives a confirmed job up, and hands the rest of its key over', async () => {
  const lab = await Workers.start(1, {}, { closeTimeoutMs, hasDeadLetters: false });
  const client = lab.shop.client.forService('billing', { confirm: true });
  lab.emit('a', { id: 0, ms: 1_500 }, client).subscribe({ error() {} });
  lab.emit('a', { id: 1 });
  await lab.pass(100);
  await lab.close(lab.shop);
  await lab.pass(2_000);
  expect(lab.done).toEqual([0, 1]);
});

it('an emitter that can wait no longer stores a failing job, and hands the rest of its key over', async () => {
  const lab = await Workers.start(0, { attempts: 100 }, { closeTimeoutMs });
  await lab.add(undefined, { hasDeadLetters: false });
  await lab.pass(1_000);
  lab.emit('a', { id: 0, failures: 100 });
  lab.emit('a', { id: 1 });
  await lab.pass(100);
  await lab.close(lab.shop);
  await lab.pass(1_000);
  expect([lab.givenUp, lab.done]).toEqual([[[0, 'closed']], [1]]);
});

it.each([
  [closeTimeoutMs, [expect.stringContaining('Waiting up to 2 s for the dead letters')]],
  [100, []],
])('with closeTimeoutMs: %i, the stay for the dead letter of a long job takes five times that', async (ms, logged) => {
  const lines = [];
  const logger = { log: line => lines.push(line), warn() {}, error() {} };
  const lab = await Workers.start(0, { attempts: 2 }, { closeTimeoutMs: ms, logger });
  await lab.add(undefined, { hasDeadLetters: false });
  await lab.pass(1_000);
  lab.emit(undefined, { id: 0, ms: 60_000 });
  await lab.pass(100);
  expect(await lab.close(lab.shop)).toEqual(about(5 * ms));
  expect(lines.filter(line => line.includes('Waiting'))).toEqual(logged);
  expect(transportInternalsOf(lab.shop.node).isEnding).toBe(logged.length > 0);
});

it('an application gets no dead letter once its shutdown hooks have begun', async () => {
  const database = { provide: 'database', useValue: { onApplicationShutdown: () => lab.cluster.sleep(4_000) } };
  const lab = await Workers.start(0, { attempts: 2 }, { closeTimeoutMs: 100, providers: [database] });
  await lab.add(undefined, { hasDeadLetters: false });
  await lab.pass(1_000);
  lab.emit(undefined, { id: 0, ms: 700, failures: 2 });
  await lab.pass(100);
  await lab.close(lab.shop);
  expect([lab.runs.map(run => run.hasFailed), lab.givenUp]).toEqual([[true, true], []]);
});

describe('the events that wait for a service while their emitter expects a kill', () => {
  it('are logged when their number grows, at most once in closeTimeoutMs', async () => {
    const { lab, emit, internals } = await startWaiting([60_000]);
    internals.shutdown.announceEnd();
    const counts = [];
    for (const ms of [300, 300, 300, 1_000]) {
      await lab.pass(ms);
      counts.push(lab.shop.warnings.flatMap(line => /running replica \((\d)\)/.exec(line)?.[1] ?? []).join());
      if (counts.length === 1) emit(60_000, 1);
    }
    expect([counts, lab.givenUp]).toEqual([['1', '1', '1,2', '1,2'], []]);
  });

  it('are not logged while the emitter waits for them anyway', async () => {
    const { lab, internals } = await startWaiting([60_000]);
    internals.shutdown.announceEnd();
    await lab.close(lab.shop);
    expect(lab.shop.warnings).toEqual([expect.not.stringContaining('Still closing')]);
  });

  it('become dead letters closeTimeoutMs after the grace period or their emit, unless a caller awaits them', async () => {
    const { lab, emit, internals } = await startWaiting([60_000]);
    emit(60_000, 1, true);
    await lab.pass(1_000);
    void internals.shutdown.endGracePeriod();
    await lab.pass(350);
    emit(60_000, 2);
    const ids = [];
    for (const ms of [0, 250, 400]) {
      await lab.pass(ms);
      ids.push(lab.givenUp.map(([id]) => id));
    }
    expect(ids).toEqual([[], [0], [0, 2]]);
  });
});
