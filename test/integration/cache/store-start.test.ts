import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { LoopbackCluster } from '../../support/nodes/loopback-cluster.js';

async function freeAddress() {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const { port } = socket.address();
  await once(socket.close(), 'close');
  return `127.0.0.1:${port}`;
}

it('a seed whose start computes for longer than its join does not take itself for the first replica', async () => {
  const cluster = new LoopbackCluster();
  onTestFinished(() => cluster.close());
  const options = { service: 'shop', logger: { log() {}, warn() {}, error() {} } };
  const old = await cluster.add(options);
  await new GwyhKeyvStore(old).set('session', 'ann');
  const bind = await freeAddress();
  const next = await cluster.add({ ...options, bind, peers: [bind, `127.0.0.1:${old.address.port}`] });
  const session = new GwyhKeyvStore(next).get('session');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5_200);
  expect(await session).toBe('ann');
});
