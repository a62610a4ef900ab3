import { beforeAll, describe, expect, it } from 'vitest';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { startAudience } from '../../programs/bench/scale/confirm.js';
import { LargeCluster } from '../../programs/bench/scale/large-cluster.js';
import { judge } from '../../programs/bench/scale/scale.js';

const SIZE = 2_000;

let steps = 0;
let cluster: LargeCluster;

/** Counts each step through a Map or a Set, until the returned function is called. */
function countIterations() {
  const prototypes = [new Map().keys(), new Set().keys()].map(Object.getPrototypeOf);
  const originals = prototypes.map(({ next }) => next);
  for (const [i, prototype] of prototypes.entries()) {
    prototype.next = function () {
      steps++;
      return originals[i].call(this);
    };
  }
  return () => prototypes.forEach((prototype, i) => (prototype.next = originals[i]));
}

/** Counts each read of a member's fields, which a walk over a list of members cannot avoid. */
function countReads(member) {
  for (const name of ['id', 'state', 'endpoint', 'zone', 'history']) {
    let value = member[name];
    Object.defineProperty(member, name, {
      get: () => (steps++, value),
      set(next) {
        value = next;
      },
    });
  }
}

/** The steps that one instance takes. */
async function stepsOf(action: () => Promise<void>) {
  const restore = countIterations();
  try {
    return (await cluster.measure(() => steps, action)).cost;
  } finally {
    restore();
  }
}

async function invalidate() {
  for (const each of cluster.measured) each.run(() => void each.instance.cache.invalidate('user:1'));
  await cluster.pass(10);
}

describe('among 2,000 members, an instance takes fewer steps than one walk over them', () => {
  beforeAll(async () => {
    cluster = await LargeCluster.form(SIZE, 1);
    // The first change expires what was noted about the members' arrival.
    await cluster.join();
    for (const { parts } of cluster.measured) parts.engine.members.forEach(countReads);
  });

  it.each([
    ['a join', () => cluster.join()],
    ['a leave', () => cluster.leave()],
    ['a crash', () => cluster.crash(1)],
    ['the first invalidation after a change', invalidate],
  ])('for %s', async (_name, change) => {
    const taken = await stepsOf(change);
    expect(taken).toBeGreaterThan(50);
    expect(taken).toBeLessThan(SIZE);
  });

  it('in any ten idle seconds while a member is missing', async () => {
    await cluster.crash(1);
    const taken = [];
    while (taken.length < 13) taken.push(await stepsOf(() => cluster.pass(10_000)));
    expect(Math.max(...taken)).toBeLessThan(SIZE);
  });

  it('for each of 50 members that crash together', async () => {
    expect((await stepsOf(() => cluster.crash(50))) / 50).toBeLessThan(SIZE);
  });

  it('for a crashed sender of events that only two members handle', async () => {
    const [first, second, sender] = cluster.measured;
    const handled = [];
    for (const { instance } of [first, second]) {
      const server = new GwyhServer(instance.node);
      server.addHandler('audit', async () => handled.push(instance), true);
      void server.listen(() => undefined);
    }
    await cluster.pass(10_000);
    new GwyhClientProxy(sender.instance.node).emit('audit', 1);
    await cluster.pass(10);
    cluster.network.partition([sender.address]);
    Object.assign(first, { meter: () => steps, cost: 0 });
    await cluster.pass(20_000);
    expect([handled.length, first.parts.engine.member(sender.instance.node.id).state]).toEqual([2, 'down']);
    expect(first.cost).toBeLessThan(SIZE);
  });
});

describe('a sender among 300 instances', () => {
  let simulation, sender, others;

  beforeAll(async () => void ({ simulation, sender, others } = await startAudience(300)));

  it('has its first invalidation confirmed within a few round trips', async () => {
    const outcomes = [];
    void sender.instance.cache.invalidate('user:1', { confirm: true }).then(() => outcomes.push('confirmed'));
    await simulation.pass(10);
    expect(outcomes).toEqual(['confirmed']);
  });

  it('walks neither its peers nor its connections for a further handshake', async () => {
    const { engine } = sender.parts;
    const rekey = peer => {
      engine.now = simulation.network.now();
      sender.command(() => engine.coordinator.handshakeNeeded(peer, engine.now));
      return simulation.pass(10);
    };
    const [earlier, peer] = others.slice(0, 2).map(({ instance }) => engine.peer(instance.node.id));
    await simulation.pass(6_000);
    // The first dial expires the notes of the earlier ones.
    await rekey(earlier);
    const session = peer.current;
    sender.meter = () => steps;
    const restore = countIterations();
    await rekey(peer).finally(restore);
    expect([peer.current === session, engine.peers.size]).toEqual([false, 299]);
    expect(sender.cost).toBeLessThan(299);
  });
});

it('judges each figure among 10,000 against that among 1,000', () => {
  const small = { heapMb: 7, idleMs: 1, missingMs: 1, joinMs: 1, leaveMs: 1, crashMs: 1, tenthMs: 10 };
  const large = { ...small, heapMb: 62, joinMs: 2, leaveMs: 2.1, missingMs: 2, tenthMs: 151 };
  const sizes = [
    { size: 1_000, runs: [small] },
    { size: 10_000, runs: [large] },
  ];
  expect(judge({ sizes }).flatMap(({ target, isMet }) => (isMet ? [] : target))).toEqual(['leaveMs', 'tenthMs']);
});
