import { describe, expect, it } from 'vitest';
import { callers, each, ThrottledReplicas } from '../../support/nodes/throttled-replicas.js';

const ALL = [0, 1, 2];
const UNLIMITED = { limit: 1_000_000 };

/** The hits of these callers, as a replica's next request finds them. */
async function hitsOf(replicas, names, replica = 0) {
  // A request that is refused without a block is no hit.
  const records = names.map(caller => replicas.hit(replica, caller, { limit: 0, blockDuration: 0 }));
  return (await replicas.outcome(Promise.all(records))).map(({ totalHits }) => totalHits - 1);
}

const runningOf = replicas => replicas.running.map(instance => replicas.instances.indexOf(instance));

/**
 * Until `stop()`, 20 callers send 4,000 requests a second to the replicas in turn. `stop()` returns the requests whose
 * number in their caller's count is not unique, as it is if one replica decides at a time and knows all hits.
 */
function startTraffic(replicas, serving: number[]) {
  const names = callers('busy');
  const totals = names.map(() => []);
  const open = [];
  const stopping = new AbortController();
  void (async () => {
    for (let i = 0; !stopping.signal.aborted; i++) {
      const hit = replicas.hit(serving[(i + Math.floor(i / 20)) % serving.length], names[i % 20], UNLIMITED);
      open.push(hit.then(({ totalHits }) => totals[i % 20].push(totalHits)));
      await replicas.sleep(0.25);
    }
  })();
  return async function stop() {
    stopping.abort();
    await replicas.outcome(Promise.all(open));
    return totals.flatMap(list => list.toSorted((a, b) => a - b).filter((total, i) => total !== i + 1));
  };
}

it.each([3, 24])('a request costs at most eight datagrams among %d replicas', async size => {
  const replicas = await ThrottledReplicas.start(size);
  const all = runningOf(replicas);
  await replicas.pass(20_000);
  expect(await replicas.burst(200, all, callers('burst'))).toEqual(each(10));
  const datagramsOfSteps = step =>
    datagramsOf(replicas, async () => {
      for (let i = 0; i < 110; i++) await step(i).then(() => replicas.pass(150));
    });
  const idle = await datagramsOfSteps(async () => {});
  const busy = await datagramsOfSteps(i => replicas.admitted(1, [i % size], `caller ${i % 10}`));
  expect((busy - idle) / 110).toBeLessThanOrEqual(8);
});

describe('a deploy', () => {
  it.each([1, 2, 3])('counts each request of busy callers once, in one sequence (seed %d)', async seed => {
    const replicas = await ThrottledReplicas.start(3, {}, seed);
    replicas.network.conditions = () => ({ latencyMs: 0.5, jitterMs: 0.2 });
    const serving = [...ALL];
    const stop = startTraffic(replicas, serving);
    for (const old of ALL) {
      const fresh = await replicas.launch();
      await replicas.network.run(300);
      serving[old] = fresh;
      await replicas.network.run(20);
      await replicas.outcome(replicas.nodes[old].close());
    }
    expect(await stop()).toEqual([]);
    expect(replicas.complaints).toEqual([]);
  });

  it('counts each request once although the messages that hand a key over are late', async () => {
    const replicas = await ThrottledReplicas.start(3);
    const [leaving, next] = replicas.instances.map(({ host }) => host);
    replicas.network.conditions = (from, to) => ({
      latencyMs: from.address === leaving && to.address === next ? 20 : 0.2,
    });
    await replicas.pass(5_000);
    const stop = startTraffic(replicas, [2]);
    await replicas.network.run(50);
    await replicas.outcome(replicas.nodes[0].close());
    expect(await stop()).toEqual([]);
  });

  it.each([1, 3])(
    'keeps blocks and counts if %d replicas start together, and the old ones stop together',
    async size => {
      const replicas = await ThrottledReplicas.start(size);
      const old = runningOf(replicas);
      await replicas.burst(11, old, callers('blocked'));
      await replicas.burst(4, old, callers('caller', 2_000));
      const fresh = await Promise.all(old.map(() => replicas.launch()));
      await replicas.pass(1_000);
      await replicas.outcome(Promise.all(old.map(i => replicas.nodes[i].close())));
      expect(await replicas.burst(3, fresh, callers('blocked'))).toEqual(each(0));
      expect(await hitsOf(replicas, callers('caller', 2_000), fresh[0])).toEqual(each(4, 2_000));
      expect(replicas.complaints).toEqual([]);
    },
  );

  it('stays exact while a new replica fetches 30,000 callers, and one with 20,000 hits', async () => {
    const replicas = await ThrottledReplicas.start(1);
    const names = callers('caller', 30_000);
    await replicas.burst(1, [0], names);
    await replicas.burst(20_000, [0], ['hot'], UNLIMITED);
    const serving = [0];
    const stop = startTraffic(replicas, serving);
    await replicas.launch();
    await replicas.network.run(100);
    serving.push(1);
    await replicas.network.run(2_000);
    expect(await stop()).toEqual([]);
    replicas.instances[0].crash();
    await replicas.pass(10_000);
    expect((await hitsOf(replicas, names, 1)).filter(hits => hits !== 1)).toEqual([]);
    expect(await hitsOf(replicas, ['hot'], 1)).toEqual([20_000]);
  });

  it.each(ALL)('gives a new replica the counts, although replica %d has just been killed', async killed => {
    const replicas = await ThrottledReplicas.start(3);
    await replicas.burst(6, ALL, callers('caller'));
    await replicas.pass(200);
    replicas.instances[killed].crash();
    await replicas.launch();
    await replicas.network.until(replicas.nodes[3].ready());
    await replicas.network.run(50);
    expect(await hitsOf(replicas, callers('caller'), 3)).toEqual(each(6));
  });
});

describe('a crash', () => {
  it('lifts no block, also on a replica that has never seen the caller', async () => {
    const replicas = await ThrottledReplicas.start(6);
    await replicas.burst(11, [0], callers('blocked'));
    await replicas.network.run(5);
    replicas.instances[0].crash();
    expect(await replicas.burst(5, [1, 2, 3, 4, 5], callers('blocked'))).toEqual(each(0));
  });

  it('loses no count, nor does the next one', async () => {
    const replicas = await ThrottledReplicas.start(4);
    await replicas.burst(4, [3], callers('caller'));
    for (const killed of ALL) {
      await replicas.pass(10_000);
      replicas.instances[killed].crash();
    }
    await replicas.pass(10_000);
    expect(await replicas.burst(10, [3], callers('caller'))).toEqual(each(6));
  });

  it('does not make a reset fail', async () => {
    const replicas = await ThrottledReplicas.start(3);
    await replicas.admitted(14, ALL);
    replicas.instances[0].crash();
    expect(await replicas.outcome(replicas.storages[1].reset('ann'))).toBeUndefined();
    expect(await replicas.admitted(11, [1, 2])).toBe(10);
  });
});

describe.each([500, 3_000, 60_000])('a replica that is frozen for %d ms', ms => {
  it('delays each other one once, by 100 ms, and the limit holds meanwhile and afterwards', async () => {
    const replicas = await ThrottledReplicas.start(3);
    const { network } = replicas;
    await replicas.burst(2, ALL, callers('caller'));
    await replicas.pass(200);
    replicas.instances[2].stall();
    const waits = [];
    for (let i = 0; i < 6; i++) {
      const start = network.now();
      await replicas.burst(1, [i % 2], callers('caller'));
      waits.push(Math.round((network.now() - start) / 20) * 20);
      await replicas.pass(ms / 10);
    }
    expect(waits.slice(2)).toEqual([0, 0, 0, 0]);
    expect(Math.max(...waits)).toBe(100);
    expect(await replicas.burst(20, [0, 1], callers('meanwhile'))).toEqual(each(10));

    replicas.instances[2].resume();
    await replicas.pass(ms > 3_000 ? 10_000 : 300);
    expect(await replicas.burst(9, ALL, callers('caller'))).toEqual(each(2));
    expect(await replicas.burst(3, ALL, callers('meanwhile'))).toEqual(each(0));
    expect(await replicas.burst(30, ALL, callers('afterwards'))).toEqual(each(10));
  });
});

it('a burst that waits for a frozen replica gets exactly the rest of its limit', async () => {
  const replicas = await ThrottledReplicas.start(6);
  await replicas.burst(4, [0], callers('caller'));
  await replicas.network.run(3);
  replicas.instances[5].stall();
  const start = replicas.network.now();
  expect(await replicas.burst(50, [0, 1, 2, 3, 4], callers('caller'))).toEqual(each(6));
  expect(replicas.network.now() - start).toBeLessThan(120);
});

describe('a burst gets exactly the limit', () => {
  it.each([70, 90])('if its decider wakes after %d ms, in time for only some askers', async stallMs => {
    const replicas = await ThrottledReplicas.start(6);
    const { network, instances } = replicas;
    // The decider's answers to the last replica leave first. A starved process may stall again before the others do.
    const isLate = (from, to) => from.address === instances[0].host && to.address !== instances[5].host;
    network.conditions = (from, to) => ({ latencyMs: isLate(from, to) ? 60 : 0.2 });
    instances[0].freeze(stallMs);
    const hits = callers('caller').map(async caller => {
      const early = Array.from({ length: 4 }, () => replicas.hit(5, caller));
      await replicas.sleep(5);
      const late = Array.from({ length: 20 }, (_, i) => replicas.hit(1 + (i % 4), caller));
      return (await Promise.all([...early, ...late])).filter(({ isBlocked }) => !isBlocked).length;
    });
    expect(await replicas.outcome(Promise.all(hits))).toEqual(each(10));
  });

  it('if a host that is short of CPU starves both holders of its count', async () => {
    const replicas = await ThrottledReplicas.start(6);
    const { network, instances } = replicas;
    const names = callers('caller', 60);
    // While replicas are new, further ones hold their counts.
    await replicas.pass(10_000);
    await replicas.burst(4, [2], names);
    await network.run(200);
    for (const starved of instances.slice(0, 2)) starved.freeze(900);
    // The others get the CPU only every 10 ms.
    for (let ms = 0; ms < 900; ms += 10)
      network.schedule(network.now() + ms, () => instances.slice(2).forEach(instance => instance.freeze(9.9)));
    expect(await replicas.burst(40, [2, 3, 4, 5], names)).toEqual(each(6, 60));
  });
});

it.each([
  [1, 0],
  [1_000, 1_600],
])('a block of %d ms that ends on its way to a replica clears its hits there too', async (blockDuration, pauseMs) => {
  const replicas = await ThrottledReplicas.start(3);
  const { network, instances } = replicas;
  const names = callers('caller');
  network.conditions = () => ({ latencyMs: 2 });
  expect(await replicas.burst(10, [1, 2], names, { blockDuration })).toEqual(each(10));
  await network.run(200);
  instances[0].freeze(pauseMs);
  expect(await replicas.burst(1, [1], names, { blockDuration })).toEqual(each(0));
  await replicas.pass(4_000);
  expect(await replicas.burst(10, [1, 2], names, { blockDuration })).toEqual(each(10));
});

it('a reset waits two seconds for a frozen replica', async () => {
  const replicas = await ThrottledReplicas.start(3);
  replicas.instances[2].stall();
  const start = replicas.network.now();
  await replicas.outcome(replicas.storages[0].reset('ann'));
  expect(replicas.network.now() - start).toBeLessThan(2_100);
});

it('a reset ends although a replica computes for 1.2 s in each turn', async () => {
  const replicas = await ThrottledReplicas.start(2);
  const { network } = replicas;
  // What has waited runs first, and the next computation follows.
  const compute = () => {
    replicas.instances[1].resume();
    void replicas.sleep(0.1).then(() => replicas.instances[1].stall());
    network.schedule(network.now() + 1_200, compute);
  };
  compute();
  await network.run(10);
  const start = network.now();
  await replicas.outcome(replicas.storages[0].reset('ann'));
  expect(network.now() - start).toBeLessThan(5_000);
});

/** The first half of the replicas is in one zone. */
async function startZones(size: number, roundTripMs: number) {
  const replicas = await ThrottledReplicas.start(size);
  const west = new Set(replicas.instances.slice(0, size / 2).map(({ host }) => host));
  replicas.network.conditions = (from, to) => ({
    latencyMs: west.has(from.address) === west.has(to.address) ? 0.25 : roundTripMs / 2,
  });
  await replicas.pass(10_000);
  return replicas;
}

async function datagramsOf({ network }, step) {
  const { sent } = network.counts;
  await step();
  return network.counts.sent - sent;
}

describe('two zones', () => {
  it('with a round trip of 80 ms share one limit, at a cost that does not grow with the hits', async () => {
    const replicas = await startZones(6, 80);
    const all = runningOf(replicas);
    expect(await replicas.burst(30, all, callers('caller'))).toEqual(each(10));
    const requests = () => replicas.admitted(60, all, 'hot', UNLIMITED);
    const early = await datagramsOf(replicas, requests);
    await replicas.burst(3_000, all, ['hot'], UNLIMITED);
    await replicas.pass(10_000);
    expect(await datagramsOf(replicas, requests)).toBeLessThan(1.5 * early);
  });

  it('with a round trip of 150 ms admit the limit once each, without a wait, and rest afterwards', async () => {
    const replicas = await startZones(8, 150);
    const { network } = replicas;
    const idle = await datagramsOf(replicas, () => network.run(10_000));
    // The replicas find out which others are too far away.
    for (const round of [1, 2, 3]) await replicas.burst(8, runningOf(replicas), callers(`round ${round}`));
    await network.run(5_000);

    const start = network.now();
    expect(await replicas.burst(40, [0, 1, 2, 3], callers('west'))).toEqual(each(10));
    expect(await replicas.burst(40, [4, 5, 6, 7], callers('east'))).toEqual(each(10));
    expect(network.now() - start).toBeLessThan(20);
    await network.run(1_000);
    const pairs = 8 * 4;
    const perPairAndSecond = ((await datagramsOf(replicas, () => network.run(10_000))) - idle) / pairs / 10;
    expect(perPairAndSecond).toBeLessThan(5);

    const closedAt = network.now();
    await replicas.outcome(replicas.nodes[0].close());
    expect(network.now() - closedAt).toBeLessThan(1_500);
  });
});

it.each([2, 3])('%d regions that are 150 ms apart share the hits of requests in sequence', async regions => {
  const replicas = await ThrottledReplicas.start(0);
  const regionOf = ({ address }) => replicas.instances.findIndex(({ host }) => host === address) % regions;
  replicas.network.conditions = (from, to) => ({ latencyMs: regionOf(from) === regionOf(to) ? 0.25 : 75 });
  for (let i = 0; i < 3 * regions; i++) await replicas.launch({ zone: `region-${i % regions}` });
  await replicas.pass(20_000);
  const admitted = [];
  for (const caller of callers('caller', 12)) {
    let total = 0;
    for (let region = 0; region < regions; region++) {
      total += await replicas.admitted(8, [region], caller);
      await replicas.pass(500);
    }
    admitted.push(total);
  }
  expect(admitted).toEqual(each(10, 12));
});

it('replicas whose clocks differ by days agree on when a hit expires', async () => {
  const replicas = await ThrottledReplicas.start(0);
  for (const aheadMs of [0, 3e8, 7e8]) {
    const { instance, options } = replicas.prepare();
    const { now, schedule } = instance.network;
    Object.assign(instance.network, { now: () => now() + aheadMs, schedule: (at, run) => schedule(at - aheadMs, run) });
    replicas.prepare = () => ({ instance, options: { ...options, service: 'shop' } });
    await replicas.launch();
    delete replicas.prepare;
  }
  await replicas.pass(3_000);
  await replicas.burst(4, ALL, callers('caller'), { ttl: 20_000 });
  await replicas.outcome(replicas.nodes[1].close());
  await replicas.outcome(replicas.nodes[2].close());
  await replicas.pass(15_000);
  expect(await hitsOf(replicas, callers('caller'))).toEqual(each(4));
  await replicas.pass(5_000);
  expect(await hitsOf(replicas, callers('caller'))).toEqual(each(0));
});

describe.each([3, 20, 300])('a partition of %d s', seconds => {
  it.each([[[0]], [[0, 1]]])('lets replicas %j count apart, and adds up the hits afterwards', async side => {
    const replicas = await ThrottledReplicas.start(4);
    const others = [0, 1, 2, 3].filter(i => !side.includes(i));
    const names = callers('caller');
    await replicas.burst(2, ALL, names, UNLIMITED);
    await replicas.pass(200);
    replicas.isolate(...side.map(i => replicas.nodes[i]));
    await replicas.pass(seconds * 500);
    await replicas.burst(8, side, names, UNLIMITED);
    await replicas.burst(8, others, names, UNLIMITED);
    await replicas.burst(30, side, callers('blocked'));
    await replicas.pass(seconds * 500);

    replicas.network.heal();
    await replicas.pass(90_000);
    for (const replica of [0, 3]) expect(await hitsOf(replicas, names, replica)).toEqual(each(18));
    expect(await replicas.burst(2, others, callers('blocked'))).toEqual(each(0));
  });
});

it.each([
  ['partition', 0],
  ['partition', 1],
  ['pause', 0],
  ['pause', 1],
])('hits that a %s of replica %d held up do not block a caller who keeps the limit', async (fault, faulty) => {
  const replicas = await ThrottledReplicas.start(2);
  const throttler = { ttl: 1_000, limit: 5 };
  let admitted = 0;
  async function sendFourPerSecond(seconds, indexes) {
    for (let i = 0; i < seconds * 4; i++) {
      admitted += await replicas.admitted(1, [indexes[i % indexes.length]], 'ann', throttler);
      await replicas.network.run(230);
    }
  }
  await sendFourPerSecond(1, [0, 1]);
  if (fault === 'pause') replicas.instances[faulty].stall();
  else replicas.isolate(replicas.nodes[faulty]);
  await sendFourPerSecond(4, [1 - faulty]);
  if (fault === 'pause') replicas.instances[faulty].resume();
  else replicas.network.heal();
  await sendFourPerSecond(10, [0, 1]);
  expect(admitted).toBe(60);
});

it.each([
  ['200 ms', false],
  ['longer than their ttl, on a starved host,', true],
])('requests that wait %s for two frozen replicas block no caller who keeps the limit', async (_, isStarved) => {
  const replicas = await ThrottledReplicas.start(3);
  const { network, instances } = replicas;
  const frozenAt = network.now() + 1_300;
  network.schedule(frozenAt, () => instances.slice(0, 2).forEach(instance => instance.freeze(1_500)));
  if (isStarved) for (let ms = 0; ms < 1_500; ms += 10) network.schedule(frozenAt + ms, () => instances[2].freeze(9.9));
  const hits = [];
  for (let i = 0; i < 76; i++) {
    hits.push(...callers('caller', 6).map(caller => replicas.hit(2, caller, { ttl: 1_000, limit: 20 })));
    await network.run(1_000 / 19);
  }
  const verdicts = await replicas.outcome(Promise.all(hits));
  expect(verdicts.filter(({ isBlocked }) => isBlocked).length).toBe(0);
});

it.each([150, 1_000])('a burst that waits for two frozen replicas gets the limit of a ttl of %d ms', async ttl => {
  const replicas = await ThrottledReplicas.start(3);
  for (const frozen of replicas.instances.slice(0, 2)) frozen.stall();
  expect(await replicas.burst(30, [2], callers('caller', 6), { ttl, blockDuration: 0 })).toEqual(each(10, 6));
});

it('a flood gets no more than the limit from a replica whose event loop is busy', async () => {
  const replicas = await ThrottledReplicas.start(3);
  const throttler = { ttl: 1_000, limit: 5, blockDuration: 0 };
  const turns = [];
  // Three turns take a little over the ttl. The requests of each wait for its end.
  for (let turn = 0; turn < 12; turn++) {
    replicas.instances[0].freeze(340);
    turns.push(callers('caller', 6).flatMap(caller => [1, 2, 3, 4, 5].map(() => replicas.hit(0, caller, throttler))));
    await replicas.network.run(345);
  }
  const verdicts = await replicas.outcome(Promise.all(turns.flat()));
  expect(verdicts.filter(({ isBlocked }) => !isBlocked).length).toBe(6 * 4 * 5);
});
