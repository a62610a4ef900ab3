import { expect, it, vi } from 'vitest';
import { ClusterMonitor } from '../../../lib/dashboard/cluster-monitor.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

it('shows its own node under the address that others use, not under 0.0.0.0', async () => {
  const network = new VirtualNetwork();
  const logger = { log() {}, warn() {}, error() {} };
  const shared = { network, logger, keys: `hex:${'ab'.repeat(32)}`, peers: '10.0.0.1' };
  const [own, other] = ['10.0.0.1', '10.0.0.2'].map(bind => new GwyhNode({ ...shared, bind }));
  vi.spyOn(own, 'toJSON').mockReturnValue({ ...own.toJSON(), address: '0.0.0.0:6969' });
  for (const node of [own, other]) await node.start();
  await network.run(3_000);
  const monitor = new ClusterMonitor(own, () => ({}));
  monitor.snapshot();
  await network.run(500);
  expect(monitor.snapshot().members.map(({ name }) => name)).toEqual(['10.0.0.1', '10.0.0.2']);
});
