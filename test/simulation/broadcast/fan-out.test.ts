import { describe, expect, it } from 'vitest';
import { checkGossip } from '../../../lib/cli/doctor/gossip-checks.js';
import { emitEvents } from '../../support/nodes/deployment.js';
import { FANNED_OUT, FLOODED, NEAR, startFleet, startWarmFleet } from './fan-out-fleet.js';

/** A lost copy waits for the next event or heartbeat. */
const MAX_REPAIR_MS = 1_500;

const percentile = (sorted, ratio) => sorted[Math.floor(ratio * sorted.length)];
const hostNumber = ({ address }) => Number(address.split('.')[3]);
const inRegions = (from, to) => (hostNumber(from) % 3 === hostNumber(to) % 3 ? NEAR : { latencyMs: 10 });

const inTwoZones = index => ({ zone: `zone-${index % 2}`, strategy: 'hub-and-spoke' });

const statusOf = ({ node }) => node['statusService'].status();
const areLinked = (a, b) => statusOf(a).links.some(({ id }) => id === b.node.id);

function diagnose(fleet) {
  const reports = fleet.running.map(instance => ({ member: { address: instance.host }, status: statusOf(instance) }));
  return checkGossip(reports);
}

describe('near replicas on a clean network', () => {
  it('send each other one copy of an event, also while they renew their sessions', async () => {
    const fleet = await startWarmFleet({ size: 18 });
    const { events, datagrams } = await fleet.run(20);
    expect(datagrams).toBeLessThan(FANNED_OUT);
    const later = await fleet.run(200, 1);
    expect(fleet.delaysOf([...events, ...later.events.slice(0, -1)]).at(-1)).toBeLessThan(1);
    expect(diagnose(fleet)).toEqual([]);
    expect(await fleet.faults()).toEqual([]);
  });

  it('get their copies again after one has dropped a session that the origin still uses', async () => {
    const fleet = await startFleet({ size: 18 });
    const [origin] = fleet.running;
    await fleet.run(14, 12, [origin]);
    const listener = fleet.running.find(other => other !== origin && !areLinked(origin, other));
    // A stall can let the session idle out at one end only.
    const { coordinator } = listener.node.running.engine;
    coordinator.peerLost(coordinator.peers.get(origin.node.id), fleet.network.now());
    await fleet.run(70, 4, [origin]);
    expect(fleet.floodReasons([listener])).toEqual([]);
    expect(await fleet.faults()).toEqual([]);
  });

  it('do not count on a session that was replaced while they flooded', async () => {
    const fleet = await startFleet({ size: 18 });
    const [origin] = fleet.running;
    await fleet.run(14, 12, [origin]);
    const listener = fleet.running.find(other => other !== origin && !areLinked(origin, other));
    fleet.conditions = (_from, to) => ({ ...NEAR, loss: to.address === origin.host ? 0.2 : 0 });
    await fleet.run(8, 4, [origin]);
    expect(fleet.floodReasons([origin])).toEqual(['loss']);
    fleet.conditions = () => NEAR;
    const { coordinator } = listener.node.running.engine;
    const peer = coordinator.peers.get(origin.node.id);
    coordinator.peerLost(peer, fleet.network.now());
    coordinator.handshakeNeeded(peer, fleet.network.now());
    const { events } = await fleet.run(80, 4, [origin]);
    expect(await fleet.faults()).toEqual([]);
    expect(fleet.delaysOf(events).at(-1)).toBeLessThan(2);
  });

  it('open no sessions for rare events, and close them when the events have ended', async () => {
    const fleet = await startFleet({ size: 20 });
    // Now and then, a node also opens one to measure a round trip.
    const spareSessions = () =>
      fleet.nodes.reduce((sum, node) => sum + node.metrics().peers - node.metrics().links, 0) / 20;
    await fleet.run(70, 0.05);
    await fleet.pass(12_000, 1_000);
    expect(spareSessions()).toBeLessThan(1);
    expect(fleet.floodReasons()).toEqual(['quiet']);

    await fleet.run(8);
    expect(spareSessions()).toBeGreaterThan(8);
    await fleet.pass(500_000, 10_000);
    expect(spareSessions()).toBeLessThan(1);
    expect(await fleet.faults()).toEqual([]);
  });

  it('leave a fast stream to its tree, and keep its order across both changes', async () => {
    const fleet = await startWarmFleet({ size: 18 });
    const [origin] = fleet.running;
    const copiesOf = async (...load) => {
      const before = origin.node.metrics().segmentsSent;
      const { events } = await fleet.run(...load, [origin]);
      return (origin.node.metrics().segmentsSent - before) / events.length;
    };
    await copiesOf(1.5, 300);
    expect(await copiesOf(0.5, 300)).toBeLessThanOrEqual(origin.node.metrics().links);
    await copiesOf(1, 10);
    expect(await copiesOf(2, 10)).toBe(17);
    expect(await fleet.faults()).toEqual([]);
  });

  it('do not take the probes that exceed their MTU for loss', async () => {
    const paths = {
      arrival: (_from, _to, bytes, now) => (bytes > 1_472 ? Infinity : now + 0.3),
      received: (_host, _bytes, now) => now,
    };
    const fleet = await startWarmFleet({ size: 18, paths, optionsOf: () => ({ maxDatagramBytes: 8_952 }) });
    for (const origin of fleet.running.slice(0, 4)) emitEvents(fleet, origin, 1, 3_000);
    await fleet.run(3);
    expect(fleet.running[0].node.metrics().sizeProbesLost).toBeGreaterThan(0);
    expect(fleet.floodReasons()).toEqual([]);
  });

  it('do not take the probes that a burst overtakes for loss', async () => {
    const fleet = await startWarmFleet({ size: 18 });
    for (const origin of fleet.running) {
      for (let i = 0; i < 9; i++) {
        emitEvents(fleet, origin, 1, 2_500);
        emitEvents(fleet, origin, 6, 300);
      }
      await fleet.run(0.5);
    }
    expect(fleet.floodReasons()).toEqual([]);
  });

  it('fan out from 18 replicas on, and lose nothing while the cluster crosses that size', async () => {
    const fleet = await startWarmFleet({ size: 17 });
    expect((await fleet.run(3)).datagrams).toBeGreaterThan(2);
    expect(fleet.floodReasons()).toEqual([]);
    const last = await fleet.startReplica();
    await fleet.run(20);
    expect((await fleet.run(5)).datagrams).toBeLessThan(FANNED_OUT);
    last.close();
    await fleet.run(2);
    expect((await fleet.run(3)).datagrams).toBeGreaterThan(2);
    expect(await fleet.faults()).toEqual([]);
  });

  it('are not delayed by one that keeps freezing, which loses nothing either', async () => {
    const fleet = await startWarmFleet({ size: 18 });
    const [slow, ...healthy] = fleet.running;
    const events = [];
    for (let i = 0; i < 10; i++) {
      slow.freeze(900);
      events.push(...(await fleet.run(1, 30, healthy)).events);
    }
    expect(await fleet.faults()).toEqual([]);
    const delays = healthy.flatMap(({ handledAt }) =>
      events.filter(({ number }) => handledAt.has(number)).map(each => handledAt.get(each.number) - each.emittedAt),
    );
    expect(Math.max(...delays)).toBeLessThan(1);
    expect(fleet.floodReasons()).toEqual([]);
  });

  it('keep events quick in a rolling deploy, and fan out again after it', async () => {
    const fleet = await startWarmFleet({ size: 20 });
    const events = [];
    for (const old of fleet.running.slice(0, 8)) {
      await fleet.startReplica();
      old.close();
      events.push(...(await fleet.run(2)).events);
    }
    await fleet.run(20);
    expect(percentile(fleet.delaysOf(events), 0.99)).toBeLessThan(25);
    expect((await fleet.run(5)).datagrams).toBeLessThan(FANNED_OUT);
    expect(await fleet.faults()).toEqual([]);
  });
});

describe('a copy that does not arrive', () => {
  it.each([
    { others: 'emit', copies: 1 },
    { others: 'are silent', copies: 1 },
    { others: 'are silent', copies: 16 },
  ])('is repaired if its sender crashes after $copies copies, and the others $others', async ({ others, copies }) => {
    const fleet = await startWarmFleet({ size: 18 });
    const [origin, ...survivors] = fleet.running;
    await fleet.run(1, 12, [origin]);
    let left = copies;
    fleet.conditions = from => (from.address === origin.host && left-- <= 0 ? { loss: 1 } : NEAR);
    emitEvents(fleet, origin);
    await fleet.network.run(1);
    origin.crash();
    const event = fleet.events.at(-1);
    expect(survivors.filter(({ handledAt }) => handledAt.has(event.number))).toHaveLength(copies);

    if (others === 'emit') await fleet.run(2);
    expect(await fleet.faults()).toEqual([]);
    expect(fleet.delaysOf([event]).at(-1)).toBeLessThan(MAX_REPAIR_MS);
  });

  it('is repaired from the positions if later events have taken its name out of the copies', async () => {
    const fleet = await startWarmFleet({ size: 18 });
    const [listener, ...origins] = fleet.running;
    fleet.conditions = (_from, to) => (to.address === listener.host ? { loss: 1 } : NEAR);
    for (const origin of origins.slice(0, 5)) {
      emitEvents(fleet, origin);
      await fleet.network.run(1);
    }
    fleet.conditions = () => NEAR;
    expect(await fleet.faults()).toEqual([]);
    expect(fleet.delaysOf(fleet.events.slice(-5)).at(-1)).toBeLessThan(2 * MAX_REPAIR_MS);
  });

  it('makes nobody flood if it is the only one, or if it is only late', async () => {
    const fleet = await startWarmFleet({ size: 18 });
    const [origin, other] = fleet.running;
    const listener = fleet.running.findLast(instance => !areLinked(origin, instance));
    const repairs = () => listener.node.metrics().repairsRequested;
    const before = repairs();
    for (const fate of [{ latencyMs: 150 }, { latencyMs: 150 }, { latencyMs: 150 }, { loss: 1 }]) {
      fleet.conditions = (_from, to) => (to.address === listener.host ? fate : NEAR);
      emitEvents(fleet, origin);
      await fleet.network.run(1);
      fleet.conditions = () => NEAR;
      await fleet.run(0.3, 20, [other]);
      await fleet.run(0.5, 12, [origin]);
    }
    expect(repairs() - before).toBeGreaterThanOrEqual(4);
    await fleet.run(2);
    expect(fleet.floodReasons()).toEqual([]);
  });

  it('is relayed once its path has proved to be cut', async () => {
    const fleet = await startWarmFleet();
    const [origin] = fleet.running;
    const listener = fleet.running.findLast(instance => !areLinked(origin, instance));
    fleet.cut(origin, listener);
    const emitters = [origin, ...fleet.running.filter(instance => areLinked(origin, instance)).slice(0, 2)];
    await fleet.run(4, 12, emitters);
    const { events } = await fleet.run(4, 12, emitters);
    expect(fleet.floodReasons([listener])).toEqual(['loss']);
    expect(await fleet.faults()).toEqual([]);
    expect(fleet.delaysOf(events).at(-1)).toBeLessThan(2);
  });

  it('does not follow a pause of its sender, for which the others have dropped its sessions', async () => {
    const fleet = await startWarmFleet();
    const [origin, ...others] = fleet.running;
    origin.stall();
    await fleet.run(15, 4, others);
    origin.resume();
    await fleet.run(3, 4, others);
    const { events } = await fleet.run(2, 5, [origin]);
    expect(fleet.delaysOf(events.slice(0, -1)).at(-1)).toBeLessThan(2);
  });
});

describe('a fleet floods, and says why,', () => {
  it.each([0.01, 0.1, 0.3])('while a share of %f of its datagrams is lost', async loss => {
    const fleet = await startWarmFleet({ size: 18 });
    fleet.conditions = () => ({ ...NEAR, loss });
    await fleet.run(loss < 0.1 ? 45 : 8);
    const { events, datagrams } = await fleet.run(5);
    expect(datagrams).toBeGreaterThan(FLOODED);
    expect(fleet.floodReasons()).toEqual(['loss']);
    expect(diagnose(fleet)).toMatchObject([{ level: 'warn', message: expect.stringContaining('datagrams were lost') }]);

    fleet.conditions = () => NEAR;
    await fleet.run(74, 1);
    expect(percentile(fleet.delaysOf(events), 0.99)).toBeLessThan(loss < 0.3 ? 2 : 60);
    expect((await fleet.run(5)).datagrams).toBeLessThan(FANNED_OUT);
    expect(await fleet.faults()).toEqual([]);
  });

  it('between regions, until they are near', async () => {
    const fleet = await startWarmFleet({ size: 18, conditions: inRegions });
    expect((await fleet.run(2)).datagrams).toBeGreaterThan(FLOODED);
    expect(fleet.floodReasons()).toEqual(['distance']);
    fleet.conditions = () => NEAR;
    await fleet.run(50, 1);
    expect((await fleet.run(5)).datagrams).toBeLessThan(FANNED_OUT);
    fleet.conditions = inRegions;
    await fleet.run(400, 0.5);
    expect(fleet.floodReasons()).toEqual(['distance']);
    expect(await fleet.faults()).toEqual([]);
  });

  it('if its zones are joined by bridges', async () => {
    const fleet = await startFleet({ size: 18, optionsOf: inTwoZones });
    await fleet.run(4);
    expect(diagnose(fleet)).toMatchObject([{ level: 'ok', message: expect.stringMatching(/bridges.*all members/) }]);
    expect(await fleet.faults()).toEqual([]);
  });
});
