import { expect, it, vi } from 'vitest';
import type { EngineEvent } from '../../../lib/engine/context/engine-event.js';
import * as invariants from '../../support/engine/invariants.js';
import { startCluster, VirtualCluster, type VirtualNode } from '../../support/engine/virtual-cluster.js';

it('nodes record broadcasts and other events separately', () => {
  const cluster = startCluster(2);
  cluster.nodes[0]!.broadcast(Uint8Array.of(7));
  cluster.advance(10);
  const second = cluster.nodes[1]!;
  expect(second.arrivals.map(arrival => arrival.payload[0])).toEqual([7]);
  expect(second.events.map(event => event.type).sort()).toEqual(['ready', 'up']);
});

it('onEvent receives all events, and the nodes record none', () => {
  const told: [number, EngineEvent['type']][] = [];
  const cluster: VirtualCluster = new VirtualCluster({
    onEvent: (node, event) => void told.push([cluster.nodes.indexOf(node), event.type]),
  });
  for (let i = 0; i < 2; i++) cluster.add();
  cluster.join();
  cluster.nodes[0]!.broadcast(Uint8Array.of(7));
  cluster.advance(10);
  expect(told).toContainEqual([1, 'broadcast']);
  expect(told).toContainEqual([0, 'up']);
  for (const node of cluster.nodes) expect([node.arrivals, node.events]).toEqual([[], []]);
});

it('introduced nodes know each other at once, share their records, and form links', () => {
  const cluster = new VirtualCluster({ seed: 3, engine: { zone: 'here' } });
  for (let i = 0; i < 25; i++) cluster.add({ seeds: [] });
  cluster.introduceAll();
  for (const node of cluster.nodes) {
    expect(node.engine.members.length).toBe(24);
    for (const member of node.engine.members) {
      const other = cluster.nodes.find(each => each.id === member.id)!;
      expect(member.endpoint).toBe(other.endpoint);
      expect(member.incarnation).toBe(other.record.incarnation);
    }
  }
  cluster.join(5_000);
  for (const node of cluster.nodes) expect(node.engine.metrics()['drop.member']).toBe(0);
});

it.each([
  ['after every input', 1, 3],
  ['after as many inputs as they are told', 2, 1],
  ['never', 0, 0],
] as const)('nodes assert the invariants of their engines %s', (_, checkEvery, checks) => {
  const cluster = new VirtualCluster({ checkEvery });
  const node = cluster.add();
  if (checkEvery !== 0) while (!isCheckedNow(node));
  const check = vi.spyOn(invariants, 'checkEngine');
  for (let input = 0; input < 3; input++) node.afterInput();
  expect(check).toHaveBeenCalledTimes(checks);
  check.mockRestore();
});

/** Gives it an input; returns whether its invariants were asserted after it. */
function isCheckedNow(node: VirtualNode): boolean {
  const check = vi.spyOn(invariants, 'checkEngine');
  node.afterInput();
  const isCalled = check.mock.calls.length > 0;
  check.mockRestore();
  return isCalled;
}
