import { expect, it } from 'vitest';
import { Priority } from '../../../../lib/engine/peers/outbox.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { VirtualCluster } from '../../../support/engine/virtual-cluster.js';
import { pack } from '../../../support/engine/insider.js';

const missedBy = node => node.events.filter(({ type }) => type === 'missed');

it('10,000 short-lived origins leave bounded state, no duplicate and no false alarm', () => {
  const cluster = new VirtualCluster({ checkEvery: 0 });
  const [a, b, isolated] = [cluster.add(), cluster.add(), cluster.add()];
  const random = new SeededRandom(1);
  // Relayed segments stand in for the jobs, whose handshakes would take minutes.
  function relay(origin: Uint8Array) {
    const frame = pack([Frame.segment, 2, origin, 1, 1, 0, 1, new Uint8Array(8)]);
    for (const [from, to] of [
      [a, b],
      [b, a],
    ]) {
      from.engine['coordinator'].peers.send(from.engine.peer(to.id), Priority.event, frame);
      from.afterInput();
    }
  }
  cluster.join();
  cluster.network.partition([isolated.endpoint.address]);
  cluster.advance(60_000);
  const origin = new Uint8Array(16);
  for (let i = 1; i <= 10_000; i++) {
    random.fill(origin);
    relay(origin);
    if (i % 50 === 0) cluster.advance(1_000);
  }
  cluster.advance(700_000);
  for (const { engine } of [a, b]) expect(engine.metrics()).toMatchObject({ origins: 2, streamPositions: 2 + 4_096 });

  relay(origin);
  cluster.network.heal();
  const newcomer = cluster.add();
  cluster.advance(15_000);
  expect([a, b].map(({ arrivals }) => arrivals.length)).toEqual([10_000, 10_000]);
  expect([a, b, newcomer].flatMap(missedBy)).toEqual([]);
  expect(missedBy(isolated).length).toBeGreaterThanOrEqual(1_024);
});
