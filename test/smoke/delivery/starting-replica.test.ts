import { expect, it, vi } from 'vitest';
import { GwyhNode } from '../../../lib/index.js';
import { createAppCluster, on, startApp } from '../../simulation/delivery/applications.js';

it('a replica whose profiles arrive late handles no event after a later one, and raises missed', async () => {
  const cluster = createAppCluster();
  const shop = await startApp(cluster, 'shop');
  await startApp(cluster, 'mail', [on('receipt', {}, () => {})]);
  await cluster.pass(12_000);
  const handled = [];
  let lateInterest;
  const useFactory = node =>
    (lateInterest = vi.spyOn(node.parts.handlers.interest, 'current', 'get').mockReturnValue(undefined));
  const { directory } = shop.node.running.messaging;
  const lateProfiles = vi.spyOn(directory, 'receive').mockReturnValue(true);
  const providers = [{ provide: 'spy', inject: [GwyhNode], useFactory }];
  const replica = await startApp(
    cluster,
    'mail',
    [on('receipt', {}, id => handled.push(id)), on('job', { queue: 'mail' }, () => {})],
    { providers },
  );
  async function emit(id) {
    await cluster.pass(2_000);
    shop.client.forService('mail').emit('receipt', id);
    await cluster.pass(500);
  }

  await emit(1);
  const profiles = [...lateProfiles.mock.calls];
  lateProfiles.mockRestore();
  for (const profile of profiles) directory.receive(...profile);
  await emit(2);
  lateInterest.mockRestore();
  replica.node.parts.handlers.changed();
  await emit(3);
  expect([handled, replica.missed.length]).toEqual([[2, 3], 1]);
});
