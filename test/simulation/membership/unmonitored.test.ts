import { describe, expect, it } from 'vitest';
import { startCluster, type VirtualCluster, type VirtualNode } from '../../support/engine/virtual-cluster.js';

/** Crashes the third of three nodes while the others are cut off from each other, so that neither can suspect it. */
function crashDuringPartition(seed: number, isObserver: boolean) {
  const cluster = startCluster(3, { seed, checkEvery: 100 }, i => ({ isObserver: isObserver && i === 2 }));
  const [a, b, crashed] = cluster.nodes as [VirtualNode, VirtualNode, VirtualNode];
  cluster.advance(6_000);
  cluster.network.partition([a.endpoint.address]);
  crashed.kill();
  cluster.advance(25_000);
  cluster.network.heal();
  const states = () => [a, b].map(({ engine }) => engine.member(crashed.id)?.state);
  expect(states()).toEqual(['up', 'up']);
  return { cluster, survivors: [a, b], crashed, states };
}

function sendEverySecond(cluster: VirtualCluster, senders: VirtualNode[], to: string, seconds: number) {
  for (let i = 0; i < seconds; i++) {
    for (const sender of senders) {
      sender.engine.probe(sender.now, to);
      sender.afterInput();
    }
    cluster.advance(1_000);
  }
}

describe.each([1, 2, 3])('a member that crashes while its monitors are cut off is reported as down, seed %i', seed => {
  it('although unicast keeps dialling it', () => {
    const { cluster, survivors, crashed, states } = crashDuringPartition(seed, false);
    sendEverySecond(cluster, survivors, crashed.id, 70);
    expect(states()).toEqual(['down', 'down']);
  });

  it('although it is an observer, which no node chooses as a feed', () => {
    const { cluster, states } = crashDuringPartition(seed, true);
    cluster.advance(70_000);
    expect(states()).toEqual(['down', 'down']);
  });
});
