import { expect, it, onTestFinished } from 'vitest';
import { findCallerOf } from '../../../lib/cli/vacant-seed.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { udpNetwork } from '../../../lib/runtime/network/udp-network.js';
import { freePorts } from '../../support/processes/free-ports.js';
import { MemoryLogger } from '../../unit/nest/memory-logger.js';

const HOST = '127.0.0.1';

it('a command finds a remaining instance once the seed has stopped, and does not wait while the seed runs', async () => {
  const [port] = await freePorts(1);
  const nodes = [port, 0, 0].map(
    own => new GwyhNode({ bind: `${HOST}:${own}`, peers: [`${HOST}:${port}`], logger: new MemoryLogger() }),
  );
  onTestFinished(() => Promise.all(nodes.map(node => node.close())));
  for (const node of nodes) await node.start();
  await expect
    .poll(() => nodes.map(node => node.isReady && node.members().length), { timeout: 10_000 })
    .toEqual([2, 2, 2]);
  expect(await findCallerOf(HOST, port, Infinity)).toBeUndefined();

  const [seed, ...others] = nodes;
  await seed.close();
  expect(others.map(({ address }) => `${HOST}:${address.port}`)).toContain(await findCallerOf(HOST, port, 10_000));
});

it('a command gives up if no instance dials the port', async () => {
  const [port] = await freePorts(1);
  expect(await findCallerOf(HOST, port, 200)).toBeUndefined();
});

it('an instance that starts while a command listens gets the port', async () => {
  const [port] = await freePorts(1);
  const search = findCallerOf(HOST, port, Infinity);
  const socket = await udpNetwork.bind({ address: HOST, port }, () => undefined, 1_000);
  onTestFinished(() => socket.close());
  expect(await search).toBeUndefined();
});
