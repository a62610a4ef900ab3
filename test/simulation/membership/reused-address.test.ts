import { describe, expect, it } from 'vitest';
import { GwyhMemberLostError } from '../../../lib/runtime/index.js';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';
import { createDeployment, startInstances } from '../../support/nodes/deployment.js';

const at = (host: number) => ({ address: `10.5.0.${host}`, port: 6969 });
const [SEED, OTHER_SEED, REUSED] = [at(1), at(2), at(3)];

/** Two clusters with the same key and name. `member` of the first has the address that will be reused. */
function startClusters(seed: number, seeds = [SEED]) {
  const cluster = new VirtualCluster({ seed, checkEvery: 200 });
  const ours = [SEED, at(4), at(5)].map(endpoint => cluster.add({ endpoint, seeds }));
  const member = cluster.add({ endpoint: REUSED, seeds });
  const theirs = cluster.add({ endpoint: OTHER_SEED, seeds: [] });
  cluster.advance(10_000);
  const sizes = () => ours.map(node => node.engine.members.length);
  expect(sizes()).toEqual([3, 3, 3]);
  return { cluster, ours, member, theirs, sizes };
}

describe.each([1, 2, 3])('seed %i', seed => {
  it.each([0, 30_000])("a stranger that gets a member's address %i ms after its crash is not adopted", delayMs => {
    const { cluster, member, theirs, sizes } = startClusters(seed);
    member.kill();
    cluster.advance(delayMs);
    cluster.add({ endpoint: REUSED, seeds: [OTHER_SEED] });
    cluster.advance(90_000);
    expect([...sizes(), theirs.engine.members.length]).toEqual([2, 2, 2, 1]);
  });

  it('a stranger at the address that a member has left is not adopted', () => {
    const { cluster, member, theirs, sizes } = startClusters(seed);
    cluster.network.partition([REUSED.address, at(9).address]);
    cluster.advance(30_000);
    member.move(at(9));
    cluster.network.heal();
    cluster.add({ endpoint: REUSED, seeds: [OTHER_SEED] });
    cluster.advance(90_000);
    expect([...sizes(), theirs.engine.members.length]).toEqual([3, 3, 3, 1]);
  });

  it.each([
    ["is at a seed's address", [SEED, REUSED], [], 3_000],
    ['dials its own seeds', [SEED], [SEED], 500],
  ])('a restarted member that %s joins', (_name, seeds, ownSeeds, withinMs) => {
    const { cluster, ours, member } = startClusters(seed, seeds);
    member.kill();
    const { id } = cluster.add({ endpoint: REUSED, seeds: ownSeeds });
    const isKnown = () => ours.every(node => node.engine.members.some(each => each.id === id));
    expect(cluster.network.advanceUntil(isKnown, withinMs)).toBe(true);
  });
});

it("an open request fails at once when a stranger answers at the member's address", async () => {
  const deployment = createDeployment(1);
  const { network } = deployment;
  const [caller] = await startInstances(deployment, 2);
  const server = deployment.createInstance();
  server.node.serve('slow', () => undefined);
  await server.node.start();
  await deployment.pass(5_000);
  server.crash();
  const stranger = deployment.createInstance({ bind: `${server.host}:6969`, peers: [] });
  await stranger.node.start();
  const sentAt = network.now();
  const request = caller.node.request('slow', new Uint8Array(1), { timeoutMs: 60_000, member: server.node.id });
  expect(await network.until(request.catch(error => error))).toBeInstanceOf(GwyhMemberLostError);
  expect(network.now() - sentAt).toBeLessThan(3_000);
  expect(stranger.node.members()).toEqual([]);
});
