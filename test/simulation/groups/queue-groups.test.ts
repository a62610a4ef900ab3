import { lastValueFrom } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { GwyhClientProxy, GwyhQueueFullError, GwyhRecord, GwyhServer } from '../../../lib/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { numbers, sorted, startServer } from './servers.js';

const NEVER = new Promise(() => {});

const large = id => ({ id, text: 'x'.repeat(100_000) });

/** An emitter, and members of the group "g" that record the data of "job" and then call `work(index)`. */
async function setUp(size, work = (_index, _cluster): unknown => undefined, { emitter: options = {}, ...each } = {}) {
  const cluster = new NodeCluster();
  const emitter = await startServer(cluster, [], options);
  const runs: number[][] = [];
  const addMember = (extra = {}) => {
    const index = runs.push([]) - 1;
    const handle = data => (runs[index].push(data.id ?? data), work(index, cluster));
    return startServer(cluster, [['job', 'g', handle]], { ...each, ...extra });
  };
  const members = [];
  for (let i = 0; i < size; i++) members.push(await addMember());
  await cluster.converge();
  const emitAll = async (ids, toData = id => id) => {
    for (const id of ids) await emitter.emit('job', toData(id));
  };
  return { cluster, network: cluster.network, emitter, members, runs, addMember, emitAll };
}

/** A group that starts in the cluster's first minute would get all events. */
async function setUpOld(size) {
  const setup = await setUp(size);
  setup.network.advance(60_000);
  return setup;
}

describe('routing', () => {
  it('spreads events over the members', async () => {
    const { network, emitter, runs, emitAll } = await setUp(3);
    await emitAll(numbers(30));
    await network.run(100);
    expect(runs.map(ids => ids.length)).toEqual([10, 10, 10]);
    expect(sorted(...runs)).toEqual(numbers(30));
    expect(emitter.node.metrics()).toMatchObject({ groupEventsSent: 30, groupEventsPending: 0, requestsSent: 0 });
  });

  it('gives a member whose handler fails at once less than its share', async () => {
    const { network, runs, emitAll } = await setUp(3, (index, each) =>
      index === 0 ? Promise.reject(new Error('broken')) : each.sleep(100),
    );
    for (const id of numbers(90)) await Promise.all([emitAll([id]), network.run(20)]);
    expect(sorted(...runs)).toEqual(numbers(90));
    expect(runs[0].length).toBeLessThan(30);
  });

  it('keeps the order across sizes and patterns', async () => {
    const cluster = new NodeCluster();
    const ids = [];
    const emitter = await startServer(cluster);
    await startServer(
      cluster,
      ['a', 'b.*'].map(pattern => [pattern, 'g', ({ id }) => ids.push(id)]),
    );
    await cluster.converge();
    cluster.network.conditions = () => ({ loss: 0.1, jitterMs: 5 });
    for (const id of numbers(24)) {
      emitter.client.emit(id % 2 ? 'a' : `b.${id}`, { id, text: 'x'.repeat([140_000, 0, 6_000][id % 3]) });
    }
    await cluster.network.runUntil(() => ids.length === 24, 20_000);
    expect(ids).toEqual(numbers(24));
  });

  it('chooses within the zones of a record, and ignores a group that has no member there', async () => {
    const { cluster, network, emitter, runs, addMember, emitAll } = await setUp(1);
    await addMember({ zone: 'far' });
    await cluster.converge();
    await emitAll(numbers(4), id => new GwyhRecord(id, {}, [id < 3 ? 'far' : 'empty']));
    await network.run(40_000);
    expect(runs).toEqual([[], [0, 1, 2]]);
    expect(emitter.node.metrics().groupEventsLost).toBe(0);
  });

  it('never chooses an observer or a visitor', async () => {
    const { cluster, network, runs, addMember, emitAll } = await setUp(1);
    await addMember({ observer: true });
    await addMember({ tags: { 'gwyh-visitor': '' } });
    await network.run(3_000);
    await emitAll(numbers(6));
    await network.run(100);
    expect(runs).toEqual([numbers(6), [], []]);
    expect(cluster.complaints).toEqual([]);
  });

  it('sends nothing to a group if emit() fails', async () => {
    const { network, cluster, emitter, runs } = await setUp(1, undefined, { emitter: { maxSendQueueBytes: 65_536 } });
    await cluster.add(1, node => node.onBroadcast(() => undefined));
    await expect(emitter.emit('job', new GwyhRecord(-1, {}, []))).rejects.toThrow('zones');
    const outcomes = Promise.allSettled(numbers(40).map(id => emitter.emit('job', { id, text: 'x'.repeat(100_000) })));
    await network.run(10_000);
    const accepted = (await outcomes).flatMap(({ status }, id) => (status === 'fulfilled' ? [id] : []));
    expect(accepted.length).toBeLessThan(40);
    expect(runs).toEqual([accepted]);
  });

  it('accepts an event of exactly maxMessageBytes, unless a group would run it on every member', async () => {
    const { cluster, network, emitter, runs } = await setUp(2, undefined, { emitter: { maxMessageBytes: 1_024 } });
    const lengths = [];
    await startServer(cluster, [['log', false, text => lengths.push(text.length)]], { maxMessageBytes: 1_024 });
    await cluster.converge();
    // The envelope, the pattern and the header of the text take 8 bytes.
    for (const length of [1_014, 1_015, 1_016]) await emitter.emit('log', 'x'.repeat(length));
    await expect(emitter.emit('log', 'x'.repeat(1_017))).rejects.toThrow('1025 bytes');
    await expect(emitter.emit('job', 'x'.repeat(1_016))).rejects.toThrow('1026 bytes');
    await emitter.emit('job', 'x'.repeat(1_014));
    await network.run(100);
    expect(lengths).toEqual([1_014, 1_015, 1_016]);
    expect(runs.flat()).toHaveLength(1);
  });

  it('counts an event that the member finds too large', async () => {
    const { cluster, network, emitter, emitAll } = await setUp(1, undefined, { maxMessageBytes: 1_024 });
    await emitAll([0], () => 'x'.repeat(2_000));
    await network.run(100);
    expect(emitter.node.metrics()).toMatchObject({ groupEventsLost: 1, groupEventsPending: 0 });
    expect(cluster.complaints).toContainEqual(expect.stringContaining('the chosen member dropped them'));
  });
});

describe('a group that the emitter does not know yet', () => {
  it('gets the events from before the join, in order', async () => {
    const { cluster, network, runs } = await setUp(1);
    const late = await startServer(cluster);
    cluster.isolate(late.node);
    for (const id of numbers(5)) await late.emit('job', id);
    await network.run(8_000);
    network.heal();
    for (const id of numbers(50, 5)) await Promise.all([late.emit('job', id), network.run(100)]);
    await network.run(1_000);
    expect(runs).toEqual([numbers(55)]);
  });

  it('gets the events of a script that closes at once', async () => {
    const { cluster, runs } = await setUp(2, () => NEVER);
    const script = await startServer(cluster, [], { zone: 'elsewhere' });
    for (const id of numbers(5)) script.client.emit('job', id);
    const began = cluster.network.now();
    await cluster.outcome(script.stop());
    expect(cluster.network.now() - began).toBeLessThan(1_000);
    expect(sorted(...runs)).toEqual(numbers(5));
    expect(cluster.complaints).toEqual([]);
  });

  it('counts the events that were discarded before the join', async () => {
    const { cluster, network, runs } = await setUp(1);
    const late = await startServer(cluster);
    cluster.isolate(late.node);
    for (const pattern of ['job', 'job', 'other']) await late.emit(pattern, 0);
    await network.run(35_000);
    network.heal();
    await network.run(30_000);
    expect(runs).toEqual([[]]);
    expect(late.node.metrics().groupEventsLost).toBe(2);
  });

  it.each([
    ['ids', 1_000, id => `order.${id}.paid`, 'order.*.paid'],
    ['ids', 3_000, id => `order.${id}.paid`, 'order.*.paid'],
    ['ids', 3_000, id => `order.${id}`, '>'],
    ['names', 5_000, id => `${String(id).replace(/\d/g, digit => 'abcdefghij'[digit])}.paid`, '*.paid'],
  ])('counts the discarded events if %s make %i patterns', async (_kind, count, toPattern, pattern) => {
    const cluster = new NodeCluster();
    // The second pattern matches nothing, and must not make events count twice.
    await startServer(
      cluster,
      [pattern, 'order.*.*.shipped'].map(each => [each, 'g', () => undefined]),
    );
    const late = await startServer(cluster);
    cluster.isolate(late.node);
    for (const id of numbers(count)) await late.emit(toPattern(id), id);
    await cluster.network.run(35_000);
    cluster.network.heal();
    await cluster.network.run(30_000);
    expect(late.node.metrics().groupEventsLost).toBe(count);
  });

  it('counts rare discarded events among those with ids, for their own group only', async () => {
    const cluster = new NodeCluster();
    for (const pattern of ['user.created', 'user.deleted', 'job', 'mail.*'])
      await startServer(cluster, [[pattern, pattern, () => 0]]);
    const late = await startServer(cluster);
    cluster.isolate(late.node);
    await late.emit('user.created', 0);
    for (const id of numbers(4_000)) await late.emit(id === 2_000 ? 'job' : `user.${id}`, id);
    await cluster.network.run(35_000);
    cluster.network.heal();
    await cluster.network.run(30_000);
    expect(late.node.metrics().groupEventsLost).toBe(2);
    expect(cluster.warnings.filter(line => line.includes('Queue group')).sort()).toEqual([
      expect.stringContaining('Queue group "job": 1 event'),
      expect.stringContaining('Queue group "user.created": 1 event'),
    ]);
  });

  it('gets the events since its first members started, once each, and no old ones', async () => {
    const { cluster, network, runs, addMember, emitAll } = await setUpOld(0);
    await cluster.add(1);
    await network.run(10_000);
    await emitAll([-1]);
    await network.run(5_000);
    await addMember();
    await addMember();
    for (const id of numbers(100)) await Promise.all([emitAll([id]), network.run(1)]);
    await network.run(1_000);
    expect(sorted(...runs)).toEqual(numbers(100));
  });

  it.each([false, 'old'])('does not get what the instance before it handled with the queue %j', async queue => {
    const { cluster, network, runs, addMember, emitAll } = await setUpOld(0);
    const old = await startServer(cluster, [['job', queue, () => undefined]]);
    await cluster.converge();
    await network.run(1_000);
    await emitAll(numbers(5));
    await network.run(10);
    await cluster.outcome(old.stop());
    await addMember();
    await emitAll(numbers(5, 5));
    await network.run(1_000);
    expect(runs).toEqual([numbers(5, 5)]);
  });

  it.each([0.02, 0.1, 0.3])('gets no old events when its member tells its age again, at %f ms', async latencyMs => {
    const { cluster, network, emitter } = await setUpOld(0);
    network.conditions = () => ({ latencyMs });
    const old = await startServer(cluster, [['job', 'old', () => undefined]]);
    await cluster.converge();
    await network.run(6_000);
    await emitter.emit('job', 0);
    await network.run(10);
    await cluster.outcome(old.stop());
    const runs = [];
    const { node } = await startServer(cluster, [['job', 'g', id => runs.push(id)]]);
    for (const i of numbers(10)) {
      await network.run(300.37);
      // A changed catalog makes the emitter ask again.
      node.serve(`name${i}`, () => undefined);
    }
    await emitter.emit('job', 1);
    await network.run(1_000);
    expect(runs).toEqual([1]);
  });

  it.each([12, 45])('gets the events of the %i s in which its only member was cut off', async seconds => {
    const { cluster, network, members, runs } = await setUpOld(1);
    await cluster.add(1);
    cluster.isolate(members[0].node);
    network.advance(10_000);
    const late = await startServer(cluster);
    await network.run(1_000);
    for (const id of numbers(10)) await Promise.all([late.emit('job', id), network.run(100)]);
    network.advance(1_000 * seconds);
    network.heal();
    network.advance(20_000);
    await network.run(100);
    expect([runs[0], late.node.metrics().groupEventsLost]).toEqual([numbers(10), 0]);
  });

  it('does not get old events from an emitter that returns from a partition', async () => {
    const { cluster, network, runs, addMember } = await setUpOld(0);
    const emitter = await startServer(cluster);
    await cluster.converge();
    await emitter.emit('job', 0);
    cluster.isolate(emitter.node);
    network.advance(40_000);
    await addMember();
    await emitter.emit('job', 1);
    network.heal();
    await network.run(15_000);
    expect([runs, emitter.node.metrics().groupEventsLost]).toEqual([[[1]], 0]);
  });

  it.each([
    { seconds: 5, quietMs: 10, expected: { ids: [0, 1, 2, 3], lost: 0, rerouted: 2 } },
    // Discarded events are counted in periods of 250 ms, so the earlier event needs a period of its own.
    { seconds: 45, quietMs: 1_000, expected: { ids: [2, 3], lost: 2, rerouted: 0 } },
  ])('gets or counts the events in between if an older member appears after $seconds s', async row => {
    const { cluster, network, emitter, runs, addMember, emitAll } = await setUpOld(0);
    const [peer] = await cluster.add(1);
    await network.run(6_000);
    await emitAll([-1]);
    await network.run(row.quietMs);
    // The older member starts on an island, with the address of a peer that it finds later.
    const old = await addMember({ peers: [`${peer.address.address}:6969`] });
    cluster.isolate(old.node);
    await emitAll([0, 1]);
    await network.run(4_000);
    await addMember({ peers: [`${peer.address.address}:6969`] });
    await emitAll([2, 3]);
    await network.run(1_000);
    expect(runs).toEqual([[], [2, 3]]);

    network.advance(1_000 * row.seconds);
    network.heal();
    await network.run(15_000);
    const { groupEventsLost: lost, groupEventsRerouted: rerouted } = emitter.node.metrics();
    expect({ ids: sorted(...runs), lost, rerouted }).toEqual(row.expected);
  });

  it('does not get old events when the emitter joins it with an overlapping pattern', async () => {
    const { cluster, network, runs, addMember } = await setUpOld(0);
    const node = cluster.create();
    await node.start();
    await network.run(6_000);
    await lastValueFrom(new GwyhClientProxy(node).emit('job', 0));
    await network.run(1_000);
    await addMember();
    await network.run(5_000);
    const server = new GwyhServer(node, { wildcards: true });
    server.addHandler('>', async id => runs[0].push(id), true, { queue: 'g' });
    await new Promise(resolve => server.listen(resolve));
    await network.run(1_000);
    expect([runs, node.metrics().groupEventsLost]).toEqual([[[]], 0]);
  });

  it('gets the events for a new zone before later ones that were waiting', async () => {
    const { cluster, network, members, runs, addMember, emitAll } = await setUp(1);
    await cluster.add(1);
    await cluster.outcome(members[0].stop());
    await addMember({ zone: 'far' });
    await emitAll(numbers(6), id => (id < 3 ? new GwyhRecord(id, {}, ['far']) : id));
    await network.run(3_000);
    expect(runs[1]).toEqual(numbers(6));
  });

  it('does not repeat events when a member adds an overlapping pattern or a zone', async () => {
    const { cluster, network, runs, emitAll } = await setUp(1);
    await emitAll(numbers(3));
    await startServer(cluster, [['>', 'g', id => runs[0].push(id)]], { zone: 'far' });
    await network.run(3_000);
    expect(runs).toEqual([numbers(3)]);
  });
});

describe('backpressure', () => {
  it('slows an emitter that awaits each event', async () => {
    const options = { server: { concurrency: 10 } };
    const { cluster, network, emitter, runs, emitAll } = await setUp(1, (_, each) => each.sleep(10), options);
    const emitting = emitAll(numbers(3_000));
    await network.run(500);
    expect(emitter.node.metrics().groupEventsSent).toBeLessThan(1_600);
    await cluster.outcome(emitting);
    await network.run(2_000);
    expect(runs).toEqual([numbers(3_000)]);
    expect(cluster.complaints).toEqual([expect.stringMatching(/"job" for queue group "g" at ".+" on "10.0.0.2"/)]);
    expect(emitter.node.metrics().backpressureMs).toBeGreaterThan(1_000);
  });

  it('slows a loop on a member of the group', async () => {
    const { network, members } = await setUp(1, (_, each) => each.sleep(200));
    void (async () => {
      for (const id of numbers(1_500)) await members[0].emit('job', id);
    })();
    await network.run(150);
    expect(members[0].node.metrics().groupEventsSent).toBe(1_024);
    await network.run(500);
  });

  it('loses nothing of a loop whose handlers take 8 s', async () => {
    const options = { emitter: { maxSendQueueBytes: 4_194_304 } };
    const { cluster, emitter, runs, emitAll } = await setUp(1, (_, each) => each.sleep(8_000), options);
    await cluster.outcome(emitAll(numbers(50), large));
    await cluster.network.run(1_000);
    expect([runs, emitter.node.metrics().groupEventsLost]).toEqual([[numbers(50)], 0]);
  });

  it.each([
    ['finishes nothing', 6_000, () => undefined],
    ['is dead', 1_500, ({ cluster, members }) => cluster.isolate(members[0].node)],
    ['is absent', 0, ({ cluster, members }) => cluster.outcome(members[0].stop())],
  ])('does not wait for a group that %s', async (_, afterMs, fail) => {
    const setup = await setUp(1, () => NEVER, { server: { gracePeriodMs: 0 } });
    const { cluster, network, emitter, emitAll } = setup;
    await cluster.add(1);
    await emitAll([0]);
    await network.run(100);
    await fail(setup);
    await emitAll([1]);
    await network.run(afterMs);
    const began = network.now();
    await cluster.outcome(emitAll(numbers(1_200, 2)));
    expect(network.now() - began).toBeLessThan(500);
    expect(emitter.node.metrics().groupEventsPending).toBeGreaterThan(1_200);
    expect(emitter.node.metrics().backpressureMs).toBe(0);
  });

  it('delays few of the callers that keep coming, and none for more than a second', async () => {
    const options = { server: { concurrency: 1 } };
    const { network, emitter } = await setUp(1, (_, each) => each.sleep(900), options);
    for (const id of numbers(1_024)) emitter.client.emit('job', id);
    const waits = [];
    for (const id of numbers(60)) {
      const since = network.now();
      void emitter.emit('job', id).then(() => waits.push(network.now() - since));
      await network.run(200);
    }
    expect(waits).toHaveLength(60);
    expect(Math.max(...waits)).toBe(1_000);
    expect(waits.filter(ms => ms > 0).length).toBeLessThan(8);
  });

  it('does not make a handler wait for room in its own group', async () => {
    const cluster = new NodeCluster();
    let ran = 0;
    const visit = async id => {
      if (id === 0) for (const child of numbers(1_200, 1)) await worker.emit('job', child);
      ran++;
    };
    const worker = await startServer(cluster, [['job', 'g', visit]], { server: { concurrency: 1 } });
    await worker.emit('job', 0);
    await cluster.network.run(100);
    expect([ran, worker.node.metrics().backpressureMs]).toEqual([1_201, 0]);
  });

  it('keeps events that do not fit the backlog of the member', async () => {
    const options = { server: { concurrency: 5, maxHandlerBacklogBytes: 65_536 } };
    const { cluster, network, emitter, members, runs } = await setUp(1, (_, each) => each.sleep(10), options);
    for (const id of numbers(600)) emitter.client.emit('job', id);
    await network.run(20);
    expect(members[0].server.metrics().eventsWaitingBytes).toBeLessThanOrEqual(65_536);
    await network.run(3_000);
    expect(sorted(...runs)).toEqual(numbers(600));
    expect(emitter.node.metrics().groupEventsRerouted).toBeLessThan(1_200);
    expect(cluster.complaints).toEqual([]);
  });

  it('avoids a stuck member', async () => {
    const { cluster, network, runs, emitAll } = await setUp(2, (index, each) => (index === 0 ? NEVER : each.sleep(5)));
    for (const batch of numbers(100)) await Promise.all([emitAll(numbers(5, 5 * batch)), network.run(10)]);
    expect(runs[0].length).toBeLessThan(25);
    const began = network.now();
    await cluster.outcome(emitAll(numbers(3_000, 500)));
    expect(network.now() - began).toBeLessThan(1_000);
  });

  it('stops waiting for a stuck group, and fails the emits that do not fit its memory', async () => {
    const options = { emitter: { requestTimeoutMs: 1_000, maxSendQueueBytes: 4_194_304 } };
    const { cluster, network, emitter, runs } = await setUp(1, () => NEVER, options);
    const others = [];
    await startServer(cluster, [['job', 'other', ({ id }) => others.push(id)]]);
    await cluster.converge();
    const outcomes = [];
    for (const id of numbers(60))
      outcomes.push(await cluster.outcome(emitter.emit('job', large(id)).catch(error => error)));
    const accepted = numbers(60).filter(id => !(outcomes[id] instanceof GwyhQueueFullError));
    await network.run(2_000);
    expect([others, runs[0]]).toEqual([accepted, accepted]);
    expect(accepted.length).toBeGreaterThanOrEqual(38);
    expect(accepted.length).toBeLessThanOrEqual(42);
    expect(emitter.node.metrics().groupEventsLost).toBe(0);
  });

  it('lets a handler run longer than requestTimeoutMs', async () => {
    const { cluster, network, emitter, runs, emitAll } = await setUp(2, (_, each) => each.sleep(90_000));
    await emitAll([0]);
    await network.run(89_000);
    expect(emitter.node.metrics().groupEventsPending).toBe(1);
    await network.run(2_000);
    expect(emitter.node.metrics()).toMatchObject({ groupEventsPending: 0, groupEventsLost: 0 });
    expect([sorted(...runs), cluster.complaints]).toEqual([[0], []]);
  });
});

describe('members that fail or leave', () => {
  it('counts the events of a crashed member, and does not repeat them', async () => {
    const { cluster, network, emitter, members, runs, emitAll } = await setUp(2, i => (i === 0 ? NEVER : undefined));
    await emitAll(numbers(4));
    await network.run(100);
    cluster.isolate(members[0].node);
    await network.run(30_000);
    expect(sorted(...runs)).toEqual(numbers(4));
    expect(emitter.node.metrics()).toMatchObject({ groupEventsLost: 2, groupEventsPending: 0 });
    expect(cluster.complaints).toContainEqual(expect.stringMatching(/^Queue group "g": 2 events .* may not have run/));
  });

  it('moves the events that were never transmitted to a crashed member', async () => {
    const { cluster, network, emitter, members, runs, emitAll } = await setUp(2);
    await emitAll([-1, -2]);
    await network.run(100);
    runs[1].length = 0;
    cluster.isolate(members[0].node);
    await emitAll(numbers(40), id => ({ id, text: 'x'.repeat(50_000) }));
    await network.run(30_000);
    const { groupEventsLost, groupEventsRerouted } = emitter.node.metrics();
    expect(groupEventsRerouted).toBeGreaterThan(10);
    expect(new Set(runs[1]).size + groupEventsLost).toBe(40);
  });

  it('sends nothing to a member that crashed before its first event', async () => {
    const { cluster, network, members, runs, emitAll } = await setUp(2);
    cluster.isolate(members[0].node);
    await emitAll(numbers(10));
    await network.run(300);
    expect(runs).toEqual([[], numbers(10)]);
  });

  it('holds events while all members restart', async () => {
    const { cluster, network, members, runs, addMember, emitAll } = await setUp(1);
    await cluster.outcome(members[0].stop());
    await emitAll(numbers(2_000));
    await network.run(20_000);
    await addMember();
    await network.run(3_000);
    expect([runs, cluster.complaints]).toEqual([[[], numbers(2_000)], []]);
  });

  it('forgets a group without members after 10 minutes, and then warns of its events', async () => {
    const { cluster, network, emitter, members, emitAll } = await setUp(1);
    await cluster.add(1);
    await cluster.outcome(members[0].stop());
    for (const id of numbers(30)) await Promise.all([emitAll([id]), network.run(1_000)]);
    network.advance(600_000);
    expect(emitter.node.metrics()).toMatchObject({ groupEventsLost: 30, groupEventsPending: 0 });
    expect(cluster.complaints).toEqual([expect.stringMatching(/30 events .* the group has no member left/)]);
    await emitAll([30]);
    expect(emitter.node.metrics().groupEventsSent).toBe(30);
  });

  it('counts the events that a closing emitter cannot hand over', async () => {
    const { cluster, emitter, members, emitAll } = await setUp(1);
    await cluster.add(1);
    await cluster.outcome(members[0].stop());
    await emitAll(numbers(3));
    await cluster.outcome(emitter.stop());
    expect(emitter.node.metrics().groupEventsLost).toBe(3);
    expect(cluster.complaints).toEqual([expect.stringContaining('3 events (first "job") may not have run: this node')]);
  });

  it('runs the waiting events of a member whose node is closed before its server', async () => {
    const options = { server: { concurrency: 1 } };
    const { cluster, network, members, runs, emitAll } = await setUp(1, (_, each) => each.sleep(100), options);
    await emitAll(numbers(5));
    await network.run(50);
    await cluster.outcome(members[0].node.close());
    expect(runs).toEqual([numbers(5)]);
  });

  it('hands back the events that a draining member has no time for', async () => {
    let release;
    const blocker = new Promise(resolve => (release = resolve));
    const options = { server: { concurrency: 1, gracePeriodMs: 0 } };
    const { cluster, network, members, runs, addMember, emitAll } = await setUp(1, i => i === 0 && blocker, options);
    await emitAll(numbers(10));
    await addMember();
    await network.run(1_000);
    await members[0].server.close();
    release();
    await network.run(1_000);
    expect(runs).toEqual([[0], numbers(9, 1)]);
    expect(cluster.complaints).toContainEqual(expect.stringContaining('1 handlers of queue groups are still running'));
  });
});
