import { expect, it } from 'vitest';
import { endpointOf, idOf } from '../../../support/engine/engine-lab.js';
import { VirtualCluster } from '../../../support/engine/virtual-cluster.js';

it.each([
  { delaySeconds: 0, isRepeated: true },
  { delaySeconds: 8, isRepeated: false },
])('a Hello is not repeated within the delay that its member has announced: %j', ({ delaySeconds, isRepeated }) => {
  const { engine } = new VirtualCluster().add();
  engine.introduce(0, [{ id: idOf(1), incarnation: 1, endpoint: endpointOf(1), zone: 'a', state: 'up' }]);
  engine.context.memberDelays.record(idOf(1), delaySeconds, 0);
  engine.probe(0, idOf(1));
  const sentAt = [];
  for (let now = 0; now < 9_000; now += 100) {
    if (now > 0) engine.timeout(now);
    while (engine.nextTransmit()) sentAt.push(now);
  }
  expect(sentAt.some(at => at > 0 && at < 8_000)).toBe(isRepeated);
  expect(sentAt.at(-1)).toBeGreaterThan(0);
});
