import { expect, it } from 'vitest';
import { transportInternalsOf } from '../../../../lib/runtime/internal.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';

it.each([
  [false, 'left'],
  [true, 'down'],
])('with its leave hidden: %s, a node that closes after it has prepared for a kill is %s', async (isHidden, state) => {
  const cluster = new NodeCluster();
  const [survivor, stopping] = [cluster.create(), cluster.create()];
  await cluster.outcome(Promise.all([survivor.start(), stopping.start()]));
  await cluster.converge();
  const seen = [];
  for (const event of ['left', 'down']) survivor.on(event, () => seen.push(event));
  if (isHidden) transportInternalsOf(stopping).shutdown.hideLeave();
  transportInternalsOf(stopping).shutdown.announceEnd();
  await cluster.network.run(1_000);
  await cluster.outcome(stopping.close());
  await cluster.network.run(20_000);
  expect(seen).toEqual([state]);
});
