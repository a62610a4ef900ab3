import { expect, it } from 'vitest';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

async function startPair(options = {}, seed = 1) {
  const cluster = new NodeCluster(seed);
  const [a, b] = await cluster.add([options, {}]);
  const received: string[] = [];
  b.serve('inbox', ({ payload }) => void received.push(text(payload).trim()));
  return { cluster, network: cluster.network, a, b, received };
}

it.each([1, 2, 3])('delivers messages of mixed sizes once and in order at 10 % loss, seed %i', async seed => {
  const { network, a, b, received } = await startPair({}, seed);
  network.conditions = () => ({ loss: 0.1, latencyMs: 2 });
  const sent = Array.from({ length: 100 }, (_, i) => `${i}`);
  for (const [i, each] of sent.entries()) await a.sendTo(b.id, 'inbox', bytes(each.padEnd(i % 7 === 0 ? 20_000 : 0)));
  await network.run(20_000);
  expect(received).toEqual(sent);
});

it('names the sender, discards replies, logs errors and counts messages without a handler', async () => {
  const { cluster, network, a, b } = await startPair();
  const senders = [];
  b.serve('echo', ({ from, payload }) => (senders.push(from.id), payload), { namespace: 'lib' });
  b.serve('broken', () => Promise.reject(new Error('out of paper')));
  await a.sendTo(b.id, 'echo', bytes(), { namespace: 'lib' });
  await b.sendTo(b.id, 'echo', bytes(), { namespace: 'lib' });
  await a.sendTo(b.id, 'echo', bytes());
  await a.sendTo(b.id, 'broken', bytes());
  await network.run(100);
  expect(senders).toEqual([b.id, a.id]);
  expect(cluster.complaints).toEqual([expect.stringContaining('out of paper')]);
  expect(b.metrics()).toMatchObject({ requestsServed: 3, requestsRefused: 1, requestsRunning: 0 });
});

it('a backlog of one name does not delay another', async () => {
  const { network, a, b, received } = await startPair();
  let bulk = 0;
  b.serve('bulk', () => void bulk++);
  for (let i = 0; i < 50; i++) await a.sendTo(b.id, 'bulk', new Uint8Array(100_000));
  await a.sendTo(b.id, 'inbox', bytes('urgent'));
  await network.runUntil(() => received.length > 0, 10_000);
  expect(received).toEqual(['urgent']);
  expect(bulk).toBeLessThan(5);
});

it('a message reaches a draining member, and close() waits for it', async () => {
  const { cluster, network, a, b, received } = await startPair();
  await cluster.outcome(b.drain());
  cluster.isolate(a);
  network.schedule(network.now() + 600, () => network.heal());
  await a.sendTo(b.id, 'inbox', bytes('last'));
  await cluster.outcome(a.close());
  expect(received).toEqual(['last']);
});

it('bounds the queue to an unreachable member, and still sends to others', async () => {
  const { cluster, network, a, b, received } = await startPair({ maxSendQueueBytes: 2 ** 22 });
  const [c] = await cluster.add(1);
  cluster.isolate(c);
  const results = await Promise.allSettled(
    Array.from({ length: 40 }, () => a.sendTo(c.id, 'inbox', new Uint8Array(100_000))),
  );
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(21);
  expect(results.at(-1).reason.name).toBe('GwyhQueueFullError');
  await a.sendTo(b.id, 'inbox', bytes('passes'));
  await network.run(25_000);
  expect(received).toEqual(['passes']);
  await expect(a.sendTo(c.id, 'inbox', bytes())).rejects.toThrow(/not a live member/);
});

it('rejects invalid arguments and a node that is not running', async () => {
  const { cluster, a, b } = await startPair({ maxMessageBytes: 2_000 });
  await expect(a.sendTo(undefined, 'inbox', bytes())).rejects.toThrow(/"member"/);
  await expect(a.sendTo(b.id, 'inbox', 'text')).rejects.toThrow(/"payload"/);
  await expect(a.sendTo(b.id, 'inbox', new Uint8Array(2_001))).rejects.toThrow(/"maxMessageBytes"/);
  await expect(cluster.create().sendTo(b.id, 'inbox', bytes())).rejects.toThrow(/not running/);
});
