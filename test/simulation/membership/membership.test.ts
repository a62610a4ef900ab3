import { describe, expect, it } from 'vitest';
import type { MemberRecord } from '../../../lib/engine/base/member.js';
import { startCluster, VirtualCluster, type VirtualNode } from '../../support/engine/virtual-cluster.js';
import { doubts, forgetEvents, startSettled, told } from './settled-cluster.js';

/** At the default heartbeats. */
const DETECTION_MS = 3_000;

describe('members', () => {
  it('find each other when two seeds dial each other simultaneously', () => {
    const cluster = new VirtualCluster();
    const a = { address: '10.9.0.1', port: 6969 };
    const b = { address: '10.9.0.2', port: 6969 };
    cluster.add({ endpoint: a, seeds: [b] });
    cluster.add({ endpoint: b, seeds: [a] });
    expect(() => cluster.join(5_000)).not.toThrow();
  });

  it('find each other when all have the same list of seeds, themselves included', () => {
    const cluster = new VirtualCluster();
    const endpoints = Array.from({ length: 5 }, (_, i) => ({ address: `10.9.0.${i + 1}`, port: 6969 }));
    for (const endpoint of endpoints) cluster.add({ endpoint, seeds: endpoints });
    expect(() => cluster.join(5_000)).not.toThrow();
  });

  it('keep looking for a seed that starts an hour later', () => {
    const cluster = new VirtualCluster();
    const seed = { address: '10.9.0.9', port: 6969 };
    cluster.add({ seeds: [seed] });
    cluster.advance(3_600_000);
    cluster.add({ endpoint: seed, seeds: [] });
    expect(() => cluster.join(20_000)).not.toThrow();
  });

  it('that leave are reported as left once by every member, and never as down', () => {
    const cluster = startCluster(20, { seed: 5 });
    cluster.advance(1_000);
    const leaver = cluster.nodes[6]!;
    leaver.leave();
    cluster.advance(1_000);
    const others = cluster.nodes.filter(node => node !== leaver);
    for (const node of others) expect(node.engine.peer(leaver.id)).toBeUndefined();
    cluster.advance(60_000);
    expect(told(cluster, 'left', leaver.id)).toEqual(Array(19).fill(1));
    expect(told(cluster, 'down', leaver.id)).toEqual(Array(19).fill(0));
    for (const node of others) expect(node.engine.members.length).toBe(18);
  });

  it('that change their address keep their sessions and membership', () => {
    const cluster = startCluster(4, { seed: 5 });
    cluster.advance(10_000);
    const mover = cluster.nodes[2]!;
    const elsewhere = { address: '10.77.0.1', port: 1234 };
    cluster.network.move(mover.endpoint, elsewhere);
    cluster.advance(15_000);
    cluster.nodes[0]!.broadcast(Uint8Array.of(9));
    cluster.advance(1_000);
    expect(mover.arrivals.map(arrival => arrival.payload[0])).toEqual([9]);
    expect(told(cluster, 'down', mover.id)).toEqual([0, 0, 0, 0]);
    for (const node of cluster.nodes.filter(other => other !== mover)) {
      expect(node.engine.peer(mover.id)!.endpoint).toEqual(elsewhere);
    }
  });

  it.each([
    [0, 1_500],
    [0.1, 3_500],
  ])('sync 1,000 members from one peer despite reordered pages (loss %d) in %d ms (median)', (loss, ms) => {
    const times = Array.from({ length: 15 }, (_, seed) => {
      const cluster = new VirtualCluster({ seed, checkEvery: 0, conditions: { latencyMs: 20, jitterMs: 10, loss } });
      const knowing = cluster.add();
      knowing.introduce(Array.from({ length: 1_000 }, (_each, number) => stranger(number)));
      const joining = cluster.add();
      expect(cluster.network.advanceUntil(() => joining.engine.members.length === 1_001, 30_000)).toBe(true);
      return cluster.network.now();
    });
    expect(times.sort((a, b) => a - b)[7]).toBeLessThan(ms);
  });
});

/** A member that nobody can reach, as it is told of. */
function stranger(number: number): MemberRecord {
  const id = number.toString(16).padStart(4, '0').repeat(8);
  const endpoint = { address: `10.9.${number >> 8}.${number & 255}`, port: 6969 };
  return { id, zone: 'elsewhere', incarnation: 1, state: 'up', endpoint };
}

/** Lets time pass until all see all as up; returns how long that took, ms. */
function untilAllSeeAll(cluster: VirtualCluster, mostMs: number): number {
  const from = cluster.network.now();
  const { nodes } = cluster;
  const isSeen = () =>
    nodes.every(
      ({ engine }) => engine.members.length === nodes.length - 1 && engine.members.every(({ state }) => state === 'up'),
    );
  return cluster.network.advanceUntil(isSeen, mostMs) ? cluster.network.now() - from : Infinity;
}

/** Nothing gets from one to the other, in either direction. */
function cut(cluster: VirtualCluster, a: VirtualNode, b: VirtualNode): void {
  cluster.network.block(a.endpoint, b.endpoint);
  cluster.network.block(b.endpoint, a.endpoint);
}

const isolate = (cluster: VirtualCluster, { endpoint }: VirtualNode) => cluster.network.partition([endpoint.address]);

describe('a node that is killed', () => {
  it.each([
    [2, 0, 4_000, 6_000],
    [3, 0, 4_000, 6_000],
    [4, 0.1, 5_000, 8_000],
    [30, 0, 4_000, 6_000],
    [30, 0.1, 5_000, 8_000],
  ])(
    'in a cluster of %d at a loss of %d is suspected everywhere within %d ms, and down within %d ms',
    (nodes, loss, inDoubtMs, downMs) => {
      const cluster = startSettled(nodes, { conditions: { latencyMs: 20, jitterMs: 10, loss } });
      const victim = cluster.nodes.at(-1)!;
      victim.kill();
      cluster.advance(inDoubtMs);
      expect(told(cluster, 'suspect', victim.id)).toEqual(Array(nodes - 1).fill(1));
      cluster.advance(downMs - inDoubtMs);
      expect(told(cluster, 'down', victim.id)).toEqual(Array(nodes - 1).fill(1));
      cluster.advance(60_000);
      expect(doubts(cluster).length).toBeGreaterThan(0);
      expect(doubts(cluster).every(doubt => doubt.endsWith(` ${nodes - 1}`))).toBe(true);
      expect(told(cluster, 'down', victim.id)).toEqual(Array(nodes - 1).fill(1));
    },
  );

  it('together with a third of the cluster is down everywhere, and nobody else is', () => {
    const cluster = startSettled(30);
    const victims = cluster.nodes.slice(20);
    for (const victim of victims) victim.kill();
    cluster.advance(4 * DETECTION_MS);
    for (const victim of victims) expect(told(cluster, 'down', victim.id)).toEqual(Array(20).fill(1));
    for (const node of cluster.nodes.slice(0, 20)) {
      expect(node.engine.members.length).toBe(19);
      expect(told(cluster, 'down', node.id)).toEqual(Array(20).fill(0));
    }
  });

  it('within a second of joining is reported as down', () => {
    const cluster = startSettled(10);
    const late = cluster.add();
    cluster.network.advanceUntil(
      () => cluster.nodes.every(({ engine, id }) => id === late.id || engine.members.some(each => each.id === late.id)),
      10_000,
    );
    late.kill();
    cluster.advance(4 * DETECTION_MS);
    expect(told(cluster, 'down', late.id)).toEqual(Array(10).fill(1));
  });

  it('and restarted at the same address joins as a new member, and only the old one is down', () => {
    const cluster = startSettled(15);
    const former = cluster.nodes[6]!;
    former.kill();
    const next = cluster.restart(former);
    cluster.advance(DETECTION_MS);
    for (const node of cluster.nodes.filter(each => each !== next)) {
      expect(node.engine.members.map(({ id }) => id)).toContain(next.id);
    }
    cluster.advance(3 * DETECTION_MS);
    expect(untilAllSeeAll(cluster, 1_000)).toBe(0);
    const others = cluster.nodes.filter(each => each !== next);
    for (const node of others) {
      const down = node.events.flatMap(event => (event.type === 'down' ? [event.member.id] : []));
      expect(down).toEqual([former.id]);
    }
  });
});

/** Five that have run for a while. All know the first one as their only seed, itself included. */
function startWithOneSeed(): { cluster: VirtualCluster; first: VirtualNode } {
  const seed = { address: '10.9.0.1', port: 6969 };
  const cluster = new VirtualCluster({ seed: 5, conditions: { latencyMs: 1 } });
  const first = cluster.add({ endpoint: seed, seeds: [seed] });
  for (let i = 0; i < 4; i++) cluster.add({ seeds: [seed] });
  cluster.join();
  cluster.advance(133_000);
  return { cluster, first };
}

describe('the only seed of a cluster', () => {
  it('rejoins within 15 s after a graceful restart', () => {
    const { cluster, first } = startWithOneSeed();
    first.leave();
    cluster.advance(2_000);
    first.kill();
    const next = cluster.restart(first);
    expect(cluster.network.advanceUntil(() => next.engine.members.length === 4, 15_000)).toBe(true);
  });

  it('rejoins within 3 s after it is killed and restarted', () => {
    const { cluster, first } = startWithOneSeed();
    first.kill();
    cluster.advance(500);
    const next = cluster.restart(first);
    expect(cluster.network.advanceUntil(() => next.engine.members.length >= 4, 3_000)).toBe(true);
  });
});

describe('two nodes', () => {
  it('do not report each other as down during repeated partitions of up to 4 s', () => {
    const cluster = startSettled(2);
    for (let i = 0; i < 60; i++) {
      cluster.network.partition([cluster.nodes[0]!.endpoint.address]);
      cluster.advance(1_000 + 50 * i);
      cluster.network.heal();
      cluster.advance(1_500 + 400 * (i % 13));
    }
    expect(doubts(cluster).filter(doubt => doubt.includes('down'))).toEqual([]);
  });
});

describe('nodes that are killed', () => {
  it('are reported as down while every process blocks for 400 ms at a time', () => {
    const cluster = startSettled(12);
    const { network } = cluster;
    const work = (node: VirtualNode): void => {
      if (!node.isRunning) return;
      node.pause();
      network.schedule(network.now() + 400, () => {
        if (!node.isRunning) return;
        node.resume('timers');
        network.schedule(network.now() + 2, () => work(node));
      });
    };
    for (const [i, node] of cluster.nodes.entries()) network.schedule(network.now() + 37 * i, () => work(node));
    cluster.advance(30_000);
    const [killed, ...others] = cluster.nodes;
    killed!.kill();
    cluster.advance(60_000);
    expect(told(cluster, 'down', killed!.id)).toEqual(others.map(() => 1));
    expect(doubts(cluster).filter(doubt => doubt.includes('down') && !doubt.endsWith(' 0'))).toEqual([]);
  });
});

describe('a path whose latency exceeds the heartbeat interval', () => {
  it('still carries feeds, with little extra traffic', () => {
    const cluster = new VirtualCluster({ seed: 3, conditions: { latencyMs: 900, jitterMs: 20 } });
    for (let i = 0; i < 10; i++) cluster.add();
    cluster.advance(40_000);
    expect(cluster.nodes.filter(node => node.engine.isReady).length).toBe(10);
    const before = cluster.network.counts.sent;
    cluster.advance(20_000);
    expect((cluster.network.counts.sent - before) / 10 / 20).toBeLessThan(15);
  });
});

describe('a stalled node', () => {
  it.each(['datagrams', 'timers'] as const)('is not down after 4 s, and suspects nobody: %s first', first => {
    const cluster = startSettled(20);
    const sleeper = cluster.nodes[7]!;
    sleeper.pause();
    cluster.advance(4_000);
    sleeper.resume(first);
    expect(untilAllSeeAll(cluster, 5_000)).toBeLessThan(1_000);
    cluster.advance(30_000);
    expect(doubts(cluster).filter(doubt => !/^\d+ suspect 7$/.test(doubt))).toEqual([]);
    expect(told(cluster, 'down', sleeper.id)).toEqual(Array(20).fill(0));
  });

  it.each(['datagrams', 'timers'] as const)(
    'is down after 20 s, then rejoins and suspects no other member: %s first',
    first => {
      const cluster = startSettled(20);
      const sleeper = cluster.nodes[7]!;
      sleeper.pause();
      cluster.advance(20_000);
      expect(told(cluster, 'down', sleeper.id)).toEqual(cluster.nodes.map(node => (node === sleeper ? 0 : 1)));
      sleeper.resume(first);
      expect(untilAllSeeAll(cluster, 30_000)).toBeLessThan(10_000);
      cluster.advance(30_000);
      expect(doubts(cluster).length).toBeGreaterThan(0);
      expect(doubts(cluster).every(doubt => doubt.endsWith(' 7'))).toBe(true);
      expect(doubts(cluster).filter(doubt => doubt.startsWith('7 '))).toEqual([]);
      expect(told(cluster, 'down', sleeper.id)).toEqual(cluster.nodes.map(node => (node === sleeper ? 0 : 1)));
    },
  );

  it('brings no member down when half of the cluster stalls with it for 4 s', () => {
    const cluster = startSettled(20);
    for (const node of cluster.nodes.slice(10)) node.pause();
    cluster.advance(4_000);
    for (const node of cluster.nodes.slice(10)) node.resume();
    cluster.advance(30_000);
    expect(doubts(cluster).filter(doubt => doubt.includes('down'))).toEqual([]);
    expect(untilAllSeeAll(cluster, 1_000)).toBe(0);
  });
});

describe('a node that cannot be reached', () => {
  it('by one peer is not suspected, and both find other links', () => {
    const cluster = startSettled(15);
    const one = cluster.nodes[4]!;
    const link = one.engine.links.find(({ roles }) => roles.isFeedActive)!;
    const other = cluster.nodes.find(({ id }) => id === link.id)!;
    cut(cluster, one, other);
    cluster.advance(60_000);
    expect(doubts(cluster)).toEqual([]);
    for (const node of [one, other]) expect(node.engine.isReady).toBe(true);
    expect(one.engine.links.some(({ id }) => id === other.id)).toBe(false);
  });

  it('by one peer in one direction is not suspected', () => {
    const cluster = startSettled(15);
    const one = cluster.nodes[4]!;
    const other = cluster.nodes.find(({ id }) => id === one.engine.links[0]!.id)!;
    cluster.network.block(one.endpoint, other.endpoint);
    cluster.advance(60_000);
    expect(doubts(cluster)).toEqual([]);
  });

  it('by any member suspects none of them, and rejoins within 10 s of healing', () => {
    const cluster = startSettled(15);
    const lonely = cluster.nodes[4]!;
    isolate(cluster, lonely);
    cluster.advance(20_000);
    expect(told(cluster, 'down', lonely.id)).toEqual(cluster.nodes.map(node => (node === lonely ? 0 : 1)));
    expect(doubts(cluster).filter(doubt => doubt.startsWith('4 '))).toEqual([]);
    forgetEvents(cluster);
    cluster.network.heal();
    expect(untilAllSeeAll(cluster, 60_000)).toBeLessThan(10_000);
    cluster.advance(30_000);
    expect(doubts(cluster).filter(doubt => doubt.includes('down'))).toEqual([]);
  });

  it('by any member eventually reports all as down, and rejoins within 10 s of healing', () => {
    const cluster = startSettled(15);
    const lonely = cluster.nodes[4]!;
    isolate(cluster, lonely);
    expect(cluster.network.advanceUntil(() => lonely.engine.members.length === 0, 75_000)).toBe(true);
    expect(lonely.engine.isReady).toBe(false);
    expect(doubts(cluster).filter(doubt => doubt.startsWith('4 down')).length).toBe(14);
    forgetEvents(cluster);
    cluster.network.heal();
    expect(untilAllSeeAll(cluster, 60_000)).toBeLessThan(10_000);
    // It held no tombstones of the others: nobody but itself had to prove that it lives.
    cluster.advance(30_000);
    expect(doubts(cluster)).toEqual([]);
  });
});

describe('a partition', () => {
  it.each([60_000, 300_000])(
    'into halves for %d ms heals within 10 s, and no member is reported as down afterwards',
    ms => {
      const cluster = startSettled(16);
      const hosts = cluster.nodes.map(node => node.endpoint.address);
      cluster.network.partition(hosts.slice(0, 8), hosts.slice(8));
      cluster.advance(ms);
      for (const node of cluster.nodes) expect(node.engine.members.length).toBe(7);
      forgetEvents(cluster);
      cluster.network.heal();
      expect(untilAllSeeAll(cluster, 60_000)).toBeLessThan(10_000);
      cluster.nodes[0]!.broadcast(Uint8Array.of(1));
      cluster.nodes[15]!.broadcast(Uint8Array.of(2));
      cluster.advance(30_000);
      expect(doubts(cluster).filter(doubt => doubt.includes('down'))).toEqual([]);
      for (const node of cluster.nodes.slice(1, 15)) expect(node.arrivals.length).toBe(2);
    },
  );

  it('that isolates every node heals even if the only seed is dead', () => {
    const cluster = startSettled(12);
    cluster.nodes[0]!.kill();
    cluster.advance(20_000);
    cluster.nodes.shift();
    cluster.network.partition(...cluster.nodes.map(({ endpoint }) => [endpoint.address]));
    cluster.advance(60_000);
    for (const node of cluster.nodes) expect(node.engine.members).toEqual([]);
    cluster.network.heal();
    expect(untilAllSeeAll(cluster, 60_000)).toBeLessThan(10_000);
  });
});

describe('a seed that answers from a different address than the configured one', () => {
  it.each([2, 30])('causes no repeated refutations among %d nodes', nodes => {
    const cluster = new VirtualCluster({ seed: 5 });
    const { network } = cluster;
    const alias = { address: '192.168.0.1', port: 6969 };
    const seed = cluster.add({ seeds: [alias] });
    const send = network.send.bind(network);
    network.send = (from, to, datagram) => send(from, to.address === alias.address ? seed.endpoint : to, datagram);
    for (let i = 1; i < nodes; i++) cluster.add({ seeds: [alias] });
    cluster.join();
    cluster.advance(10_000);
    const { refutations } = seed.engine.metrics();
    cluster.advance(180_000);
    expect(seed.engine.metrics().refutations).toBe(refutations);
  });
});

describe('a node that changes its address', () => {
  it('is soon known at the new address, also to members without a link to it, and is not suspected', () => {
    // By `nearest` all would have measured all by now, and so have a session with it.
    const cluster = startSettled(25, { engine: { strategy: 'uniform' } });
    const mover = cluster.nodes[4]!;
    const elsewhere = { address: '10.77.0.1', port: 1234 };
    const strangers = cluster.nodes.filter(node => node !== mover && node.engine.peer(mover.id) === undefined);
    expect(strangers.length).toBeGreaterThan(5);
    mover.move(elsewhere);
    cluster.advance(5_000);
    const known = cluster.nodes
      .filter(node => node !== mover)
      .map(({ engine }) => engine.members.find(({ id }) => id === mover.id)?.endpoint);
    expect(known).toEqual(Array(24).fill(elsewhere));
    cluster.advance(30_000);
    expect(doubts(cluster)).toEqual([]);
    mover.broadcast(Uint8Array.of(9));
    cluster.advance(1_000);
    for (const node of cluster.nodes) expect(node.arrivals.length).toBe(node === mover ? 0 : 1);
  });

  it.each([20_000, 60_000])('while it is unreachable for %d ms rejoins at the new address', ms => {
    const cluster = startSettled(15, { engine: { strategy: 'uniform' } });
    const mover = cluster.nodes[4]!;
    const elsewhere = { address: '10.77.0.1', port: 1234 };
    isolate(cluster, mover);
    cluster.advance(ms);
    mover.move(elsewhere);
    cluster.network.heal();
    expect(untilAllSeeAll(cluster, 60_000)).toBeLessThan(10_000);
    const known = cluster.nodes
      .filter(node => node !== mover)
      .map(({ engine }) => engine.members.find(({ id }) => id === mover.id)?.endpoint);
    expect(known).toEqual(Array(14).fill(elsewhere));
  });
});
