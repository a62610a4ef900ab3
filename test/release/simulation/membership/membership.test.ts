import { describe, expect, it } from 'vitest';
import { startCluster, VirtualCluster } from '../../../support/engine/virtual-cluster.js';
import { doubts, startSettled, told } from '../../../simulation/membership/settled-cluster.js';
import { testMassFailure } from '../../../simulation/membership/mass-failure-suite.js';

describe('members', () => {
  it('keep their sessions through rekeying for an hour without a gap', () => {
    const cluster = startCluster(5, { seed: 5, checkEvery: 10 });
    for (let minute = 0; minute < 60; minute++) {
      cluster.nodes[minute % 5]!.broadcast(Uint8Array.of(minute));
      cluster.advance(60_000);
    }
    for (const [i, node] of cluster.nodes.entries()) {
      expect(node.arrivals.length).toBe(48);
      for (const other of cluster.nodes) expect(told(cluster, 'down', other.id)[i]).toBe(0);
    }
  });

  it('are never reported as down in twenty minutes at 20 % loss', () => {
    const cluster = startCluster(8, { seed: 5, conditions: { latencyMs: 20, loss: 0.2 }, checkEvery: 200 });
    cluster.advance(1_200_000);
    for (const node of cluster.nodes) {
      expect(node.events.filter(event => event.type === 'down')).toEqual([]);
      expect(node.engine.members.length).toBe(7);
      expect(node.engine.isReady).toBe(true);
    }
  });

  it('join by the hundred through one seed within seconds', () => {
    const cluster = new VirtualCluster({ seed: 8, conditions: { latencyMs: 20, jitterMs: 10 }, checkEvery: 200 });
    for (let i = 0; i < 100; i++) cluster.add();
    cluster.join(10_000);
    for (const node of cluster.nodes) expect(node.events.filter(event => event.type === 'down')).toEqual([]);
  });
});

describe('a node that is killed', () => {
  it('together with both of its ring neighbours is suspected within five seconds', () => {
    const cluster = startSettled(60);
    const ring = cluster.nodes.toSorted((a, b) => (a.id < b.id ? -1 : 1));
    for (const [place, node] of ring.entries()) if (place % 6 < 3) node.kill();
    cluster.advance(5_000);
    for (const { id } of ring.filter((_, place) => place % 6 === 1)) {
      expect(told(cluster, 'suspect', id).some(times => times > 0)).toBe(true);
    }
  });

  it('and restarted two seconds later is ready within three seconds', () => {
    const cluster = startSettled(30, { seed: 2 });
    for (let first = 5; first < 30; first += 5) {
      const former = cluster.nodes.slice(first, first + 5);
      for (const node of former) node.kill();
      cluster.advance(2_000);
      const next = former.map(node => cluster.restart(node));
      expect(cluster.network.advanceUntil(() => next.every(({ engine }) => engine.isReady), 3_000)).toBe(true);
      cluster.advance(2_000);
    }
  });
});

testMassFailure(120);

describe('nodes that are killed', () => {
  it('are reported as down when most of the cluster dies and dials time out before the detection time', () => {
    const cluster = startSettled(30, { engine: { heartbeat: { intervalMs: 5_000, missed: 2 } } });
    const left = cluster.nodes.slice(24);
    for (const node of cluster.nodes.slice(0, 24)) node.kill();
    cluster.advance(300_000);
    expect(left.map(node => node.engine.members.length)).toEqual(left.map(() => left.length - 1));
  });
});

describe('a stalled node', () => {
  it.each(['datagrams', 'timers'] as const)(
    'is never reported as down if it stalls twice with 5 ms in between: %s first',
    first => {
      const cluster = startSettled(20, { conditions: { latencyMs: 50, jitterMs: 25 } });
      // The accusation comes some 2 s after the first standstill began, and the death 3 s after the accusation.
      for (let i = 0; i < 15; i++) {
        const sleepers = [0, 1, 2].map(each => cluster.nodes[(3 * i + each) % 20]!);
        for (const sleeper of sleepers) sleeper.pause();
        cluster.advance(1_600 + 50 * i);
        for (const sleeper of sleepers) sleeper.resume(first);
        cluster.advance(5);
        for (const sleeper of sleepers) sleeper.pause();
        cluster.advance(3_900);
        for (const sleeper of sleepers) sleeper.resume(first);
        cluster.advance(4_000);
      }
      expect(doubts(cluster).filter(doubt => doubt.includes('down'))).toEqual([]);
    },
  );

  it('is never reported as down if it stalls three times within seconds', () => {
    const cluster = startSettled(20, { conditions: { latencyMs: 50, jitterMs: 25 } });
    for (let i = 0; i < 15; i++) {
      const sleepers = [0, 1, 2].map(each => cluster.nodes[(3 * i + each) % 20]!);
      for (const [standsMs, runsMs] of [
        [1_000, 3_000],
        [1_600 + 50 * i, 5],
        [3_900, 4_000],
      ] as const) {
        for (const sleeper of sleepers) sleeper.pause();
        cluster.advance(standsMs);
        for (const sleeper of sleepers) sleeper.resume();
        cluster.advance(runsMs);
      }
    }
    expect(doubts(cluster).filter(doubt => doubt.includes('down'))).toEqual([]);
  });
});

describe('a node that changes its address', () => {
  it('is known to all members at the new address despite loss', () => {
    const elsewhere = { address: '10.77.0.1', port: 1234 };
    const behind: number[] = [];
    for (let seed = 1; seed <= 12; seed++) {
      const conditions = { latencyMs: 20, jitterMs: 5, loss: 0.02 };
      const cluster = startCluster(25, { seed, checkEvery: 0, conditions, engine: { strategy: 'uniform' } });
      cluster.advance(70_000);
      const mover = cluster.nodes[4]!;
      mover.move(elsewhere);
      cluster.advance(30_000);
      const others = cluster.nodes.filter(node => node !== mover);
      const knownAt = others.map(({ engine }) => engine.members.find(({ id }) => id === mover.id)!.endpoint);
      behind.push(knownAt.filter(({ address }) => address !== elsewhere.address).length);
    }
    expect(behind).toEqual(Array(12).fill(0));
  });
});

describe('a node whose links all died at once', () => {
  it('reports no live member as down', () => {
    for (let seed = 1; seed <= 3; seed++) {
      const cluster = startCluster(60, {
        seed,
        checkEvery: 0,
        conditions: { latencyMs: 10 },
        engine: { subscriptions: 1 },
      });
      cluster.advance(20_000);
      const living = cluster.nodes.filter((_, i) => i % 5 === 0);
      for (const node of cluster.nodes) if (!living.includes(node)) node.kill();
      cluster.advance(240_000);
      const ids = new Set(living.map(({ id }) => id));
      const lost = living.flatMap(({ events }) =>
        events.filter(event => event.type === 'down' && ids.has(event.member.id)),
      );
      expect(lost).toEqual([]);
    }
  });

  it('has a new feed within four seconds', () => {
    for (let seed = 1; seed <= 3; seed++) {
      const cluster = startSettled(60, { seed });
      const lonely = cluster.nodes.toSorted((a, b) => a.engine.links.length - b.engine.links.length)[0]!;
      const links = new Set(lonely.engine.links.map(({ id }) => id));
      for (const node of cluster.nodes) if (links.has(node.id)) node.kill();
      cluster.advance(4_000);
      expect(lonely.engine.links.some(({ id, roles }) => roles.isFeedActive && !links.has(id))).toBe(true);
    }
  });

  it.each([
    ['runs', 0],
    ['stands still for a third of the time', 1_000],
  ])('reports the killed members as down within 15 s while its process %s', (_, stallThresholdMs) => {
    for (let seed = 1; seed <= 3; seed++) {
      const cluster = startSettled(60, { seed });
      const lonely = cluster.nodes.toSorted((a, b) => a.engine.links.length - b.engine.links.length)[0]!;
      const links = new Set(lonely.engine.links.map(({ id }) => id));
      const others = cluster.nodes.filter(({ id }) => id !== lonely.id && !links.has(id));
      const dead = cluster.nodes.filter(({ id }) => links.has(id)).concat(others.slice(0, 20 - links.size));
      for (const node of dead) node.kill();
      for (let second = 0; second < 15; second += 3) {
        lonely.pause();
        cluster.advance(stallThresholdMs);
        lonely.resume();
        cluster.advance(3_000 - stallThresholdMs);
      }
      for (const { id } of dead) expect(told(cluster, 'down', id)).toEqual(Array(40).fill(1));
      for (const { id } of others.slice(20 - links.size)) expect(told(cluster, 'down', id)).toEqual(Array(40).fill(0));
    }
  });
});
