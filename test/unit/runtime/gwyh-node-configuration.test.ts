import { runInNewContext } from 'node:vm';
import sodium from 'sodium-native';
import { afterEach, expect, it, vi } from 'vitest';
import { GwyhNode, type GwyhNodeOptionsInput } from '../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../lib/testing/virtual-network.js';
import { MemoryLogger } from '../nest/memory-logger.js';

const KEY = `hex:${'c7'.repeat(32)}`;

afterEach(() => vi.restoreAllMocks());

async function start(...options: GwyhNodeOptionsInput[]) {
  const network = new VirtualNetwork();
  const logger = new MemoryLogger();
  const nodes = options.map(each => new GwyhNode({ network, logger, keys: KEY, peers: '10.0.0.1', ...each }));
  for (const node of nodes) await node.start();
  await network.run(2_000);
  return { network, logger, nodes };
}

it('logs equal fingerprints exactly when key and cluster match', async () => {
  const { logger, nodes } = await start({}, { keys: [`${KEY}\n`] }, { cluster: 'other' });
  await nodes[0].rotateKeys(`hex:${'11'.repeat(32)}\n${KEY}\n`);
  const prints = logger
    .of('log')
    .filter(line => !line.includes('Joined cluster'))
    .map(line => /fingerprint ([0-9a-f]{8})\b/.exec(line)![1]);
  expect(prints.map(print => prints.indexOf(print))).toEqual([0, 0, 2, 3]);
  expect(logger.lines.at(-1)).toContain(`also accepted: ${prints[0]}`);
  expect(logger.lines.join()).not.toContain('c7c7');
});

it('warns once per node about zones that differ by case', async () => {
  const { logger, nodes } = await start({ zone: 'eu' }, { zone: 'EU' });
  expect(logger.of('warn')).toHaveLength(2);
  for (let i = 0; i < 3; i++) await nodes[0].broadcast(new Uint8Array(1), { zones: ['Eu', 'us'] });
  expect(logger.of('warn').slice(2)).toEqual([expect.stringContaining('Zones "eu" and "Eu"')]);
});

it.each([3, 5_000])('broadcasts %d bytes from another realm to zones given as a string', async length => {
  const { network, nodes } = await start({}, { zone: 'eu' }, { zone: 'asia' });
  const received: unknown[] = [];
  for (const node of nodes) node.onBroadcast(payload => received.push([node.zone, Buffer.from(payload)]));
  await nodes[0].broadcast(runInNewContext(`new Uint8Array(${length}).fill(7)`), { zones: 'us, eu' });
  await network.run(1_000);
  expect(received).toEqual([['eu', Buffer.alloc(length, 7)]]);
});

it('reads the timeout of ready() from a string', async () => {
  const { network, nodes } = await start({});
  const outcome = nodes[0].ready({ timeoutMs: '500' }).catch(String);
  await network.run(501);
  expect(await outcome).toContain('within 500 ms');
  await expect(nodes[0].ready({ timeoutMs: 'soon' })).rejects.toThrow('"timeoutMs"');
});

it('names the memory requirement when a passphrase cannot be stretched', async () => {
  vi.spyOn(sodium, 'crypto_pwhash_async').mockRejectedValue(new Error('status: -1'));
  await expect(start({ keys: 'too little memory' })).rejects.toThrow('256 MiB');
});
