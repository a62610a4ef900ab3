import { expect, it, onTestFinished } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { udpNetwork } from '../../../lib/runtime/network/udp-network.js';
import { KEY, pause, until } from '../../support/nodes/loopback-cluster.js';
import { MemoryLogger } from '../../unit/nest/memory-logger.js';

/** Nobody is reported down during a test. */
const heartbeat = { intervalMs: 1_000, missed: 100 };

async function start(options = {}) {
  let socket;
  let isPaused = false;
  const bind = async (address, receive, ...rest) =>
    (socket = await udpNetwork.bind(address, (...args) => isPaused || receive(...args), ...rest));
  const defaults = { bind: '127.0.0.1:0', peers: [], heartbeat, closeTimeoutMs: 0, logger: new MemoryLogger() };
  const node = new GwyhNode({ ...defaults, network: { ...udpNetwork, bind }, ...options });
  const cache = new GwyhCache(node);
  onTestFinished(() => node.close());
  await node.start();
  return {
    node,
    address: `127.0.0.1:${node.address.port}`,
    confirm: timeoutMs => cache.invalidate('price', { confirm: true, timeoutMs }),
    // To its peers, a node without a socket is a process that was killed.
    kill: () => socket.close(),
    stopReading: () => (isPaused = true),
  };
}

/** A seed and two more instances, of which the writer has confirmed once. */
async function startThree(options = {}) {
  const seed = await start(options);
  const join = (own = {}) => start({ ...options, peers: [seed.address], ...own });
  const [writer, reader] = [await join(), await join()];
  await until(() => [seed, writer, reader].every(({ node }) => node.members().length === 2));
  await writer.confirm(10_000);
  return { seed, writer, reader, join };
}

async function timeConfirmation({ confirm }) {
  const startedAt = performance.now();
  await confirm(30_000);
  return performance.now() - startedAt;
}

const UNCONFIRMED = { name: 'GwyhUnconfirmedError' };

it('a confirmation does not wait for a killed process', async () => {
  const { writer, reader } = await startThree();
  await reader.kill();
  expect(await timeConfirmation(writer)).toBeLessThan(10_000);
});

it('a confirmation does not wait for a killed seed whose restart has taken its port', async () => {
  const { seed, writer, join } = await startThree();
  await seed.kill();
  const restarted = await join({ bind: seed.address, peers: [seed.address, writer.address] });
  await until(() => restarted.node.isReady && writer.node.members().some(({ id }) => id === restarted.node.id));
  expect(Math.max(...(await Promise.all([writer, restarted].map(timeConfirmation))))).toBeLessThan(10_000);
});

it('a confirmation fails for a process that runs, but does not answer', async () => {
  const { writer, reader, seed } = await startThree();
  reader.stopReading();
  await expect(writer.confirm(1_000)).rejects.toMatchObject({ unconfirmed: [{ member: { id: reader.node.id } }] });
  await expect(seed.confirm(300)).rejects.toMatchObject(UNCONFIRMED);
});

it("a closed port proves nothing while the seed's port is vacant, since its owner may have moved there", async () => {
  const { seed, writer, reader } = await startThree();
  await seed.node.close();
  await pause(100);
  await reader.kill();
  await expect(writer.confirm(1_500)).rejects.toMatchObject(UNCONFIRMED);
});

it('a closed port proves nothing in a cluster with a key, which may span hosts', async () => {
  const { writer, reader } = await startThree({ keys: [KEY] });
  await reader.kill();
  await expect(writer.confirm(1_500)).rejects.toMatchObject(UNCONFIRMED);
});
