import { beforeEach, expect, it } from 'vitest';
import type { DatagramNetwork } from '../../../../lib/runtime/network/datagram-network.js';
import { GwyhNode } from '../../../../lib/runtime/gwyh-node.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

const logger = { log: () => undefined, warn: () => undefined, error: () => undefined };

let network: VirtualNetwork;

beforeEach(() => {
  network = new VirtualNetwork({ conditions: { latencyMs: 10 }, names: { a: ['10.1.0.1'], b: ['10.1.0.2'] } });
});

/** A network on which processes of one machine share its address, and compete for its ports. */
const machineAt = (address: string): DatagramNetwork => ({
  bind: (local, onDatagram) => network.bind({ address, port: local.port }, onDatagram),
  resolve: host => network.resolve(host),
  now: () => network.now(),
  wallClock: () => network.wallClock(),
  schedule: (at, callback) => network.schedule(at, callback),
  endOfTurn: callback => network.endOfTurn(callback),
  random: network.random,
});

/** With keys and seeds, and no `bind`. */
async function start(address: string): Promise<GwyhNode> {
  const node = new GwyhNode({
    network: machineAt(address),
    logger,
    keys: [`hex:${'0f'.repeat(32)}`],
    peers: ['a', 'b'],
  });
  await network.until(node.start());
  return node;
}

/** The new process is ready before the old one leaves, as with `pm2 reload`. */
async function reload(old: GwyhNode): Promise<GwyhNode> {
  const heir = await start(old.address.address);
  await network.until(heir.ready());
  await network.run(5_000);
  await network.until(old.close());
  return heir;
}

it('seeds that were replaced while they ran are found by who comes later', async () => {
  const seeds = [await start('10.1.0.1'), await start('10.1.0.2')];
  await network.until(Promise.all(seeds.map(seed => seed.ready())));
  const heirs: GwyhNode[] = [];
  for (const seed of seeds) heirs.push(await reload(seed));
  await network.run(20_000);
  expect(heirs.map(heir => heir.address.port)).toEqual([6969, 6969]);
  const third = await start('10.1.0.3');
  expect(await network.runUntil(() => third.isReady, 10_000)).toBe(true);
  await network.until(Promise.all([third, ...heirs].map(node => node.close())));
});

it('a node that takes over the port of the one before it loses nothing, hears all at once, and nobody suspects it', async () => {
  const seed = await start('10.1.0.1');
  const others: GwyhNode[] = [];
  for (let i = 2; i <= 8; i++) others.push(await start(`10.1.0.${i}`));
  await network.until(Promise.all([seed, ...others].map(node => node.ready())));
  const suspected: string[] = [];
  const heard = new Map(others.map(node => [node, 0]));
  for (const other of others) other.onBroadcast(() => void heard.set(other, heard.get(other)! + 1));
  const heir = await reload(seed);
  for (const other of others) other.on('suspect', ({ id }) => void suspected.push(id));
  let worstMs = 0;
  heir.onBroadcast(
    payload => void (worstMs = Math.max(worstMs, network.now() - Number(Buffer.from(payload).toString()))),
  );
  for (let i = 0; i < 200; i++) {
    void heir.broadcast(Buffer.from(`event ${i}`));
    void others[0]!.broadcast(Buffer.from(String(network.now())));
    await network.run(100);
  }
  await network.run(5_000);
  expect(heir.address.port).toBe(6969);
  expect([...heard.values()]).toEqual(others.map((_, i) => (i === 0 ? 200 : 400)));
  expect(suspected).toEqual([]);
  expect(worstMs).toBeLessThan(100);
  await network.until(Promise.all([heir, ...others].map(node => node.close())));
});
