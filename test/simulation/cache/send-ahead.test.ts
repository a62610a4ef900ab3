import 'reflect-metadata';
import { describe, expect, it } from 'vitest';
import { GwyhServer } from '../../../lib/index.js';
import { GwyhMessageTooLargeError, GwyhOptionsError } from '../../../lib/runtime/index.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';
import { numbers, startServer } from '../groups/servers.js';

/** Opens the channel, and logs its messages, its losses, and the node's events and requests. */
function observe(node, options = {}) {
  const log = [];
  const channel = node.channel('news', { sendAhead: true, onMissed: () => log.push('missed'), ...options });
  channel.onBroadcast(payload => log.push(text(payload)));
  node.serve('ask', request => {
    log.push('request');
    request.end();
  });
  return { node, log, send: message => channel.broadcast(bytes(message)) };
}

/** Among 20 nodes the channel is gossiped. The last node can be kept from gossip, while its direct path works. */
async function start(size = 20) {
  const cluster = new NodeCluster(1);
  const all = [];
  await cluster.add(size, node => all.push(observe(node)));
  const sender = all[0];
  const ask = ({ node }) => cluster.outcome(sender.node.request('ask', bytes(), { member: node.id }));
  return { cluster, all, sender, receiver: all.at(-1), ask };
}

const startWorker = ({ node }, handle, initialMs = 100) => {
  const server = new GwyhServer(node, { logger: node.logger });
  server.addHandler('job', handle, true, { queue: 'workers', attempts: 2, backoff: { initialMs } });
  return new Promise(resolve => server.listen(resolve));
};

/** Runs an action whose datagrams are all lost. */
async function unheard(cluster, node, action) {
  cluster.isolate(node);
  await action();
  await cluster.network.run(1);
  cluster.network.heal();
}

describe.each([3, 20])('among %i nodes, a channel with sendAhead', size => {
  it('delivers lost messages before a request, and only once', async () => {
    const { cluster, sender, receiver, ask } = await start(size);
    await ask(receiver);
    await unheard(cluster, sender.node, () => Promise.all(['a', 'b', 'a'].map(sender.send)));
    await ask(receiver);
    await cluster.pass(20_000);
    expect(receiver.log).toEqual(['request', 'a', 'b', 'a', 'request']);
  });

  it('delivers a burst of 2,000 messages before a request', async () => {
    const { cluster, sender, receiver, ask } = await start(size);
    const messages = numbers(2_000).map(i => `message ${i}`);
    for (const message of messages) void sender.send(message);
    await ask(receiver);
    await cluster.pass(2_000);
    expect(receiver.log.at(-1)).toBe('request');
    expect(receiver.log.slice(0, -1).toSorted()).toEqual(messages.toSorted());
  });

  it.each([
    ['a burst of over 64 KiB', 200, 500],
    ['a message of over 878 bytes', 1, 879],
  ])('delivers or reports %s before a request', async (_, count, length) => {
    const { cluster, sender, receiver, ask } = await start(size);
    await ask(receiver);
    await unheard(cluster, sender.node, () => numbers(count).map(i => sender.send(String(i).padEnd(length))));
    await ask(receiver);
    const before = receiver.log.slice(1, receiver.log.lastIndexOf('request'));
    expect(before.includes('missed') || before.length === count).toBe(true);
  });

  it('does not report old messages that have arrived', async () => {
    const { cluster, sender, receiver, ask } = await start(size);
    await sender.send('a');
    await cluster.pass(5_000);
    await ask(receiver);
    expect(receiver.log).toEqual(['a', 'request']);
  });

  it('does not report the messages from before a node joined', async () => {
    const { cluster, sender, ask } = await start(size);
    await sender.send('before');
    await cluster.pass(5_000);
    let newcomer;
    await cluster.add(1, node => (newcomer = observe(node)));
    await sender.send('after');
    await cluster.pass(5_000);
    await ask(newcomer);
    expect(newcomer.log).toEqual(['after', 'request']);
  });

  it('delivers or reports a message from during an outage before the first request after it', async () => {
    const { cluster, sender, receiver, ask } = await start(size);
    await ask(receiver);
    cluster.isolate(receiver.node);
    await sender.send('a');
    await cluster.pass(3_000);
    const asked = ask(receiver);
    cluster.network.heal();
    await asked;
    expect(['a', 'missed']).toContain(receiver.log[1]);
    expect(receiver.log.at(-1)).toBe('request');
  });
});

describe('a preamble', () => {
  it('is sent once, so that later requests cost what they did before', async () => {
    const { cluster, sender, receiver, ask } = await start(3);
    const measure = async () => {
      await cluster.pass(100);
      let first;
      cluster.network.onDatagram = (from, to, { length }) => {
        const isOurs = from.address === sender.node.address.address && to.address === receiver.node.address.address;
        if (isOurs) first ??= length;
      };
      await ask(receiver);
      return first;
    };
    await measure();
    const before = await measure();
    await sender.send('x'.repeat(500));
    expect(await measure()).toBeGreaterThan(before + 500);
    expect(await measure()).toBeLessThan(before + 10);
  });

  it('is not needed by a gossiped event after gossiped messages', async () => {
    const { cluster, all, sender } = await start();
    for (const { node } of all) node.onBroadcast(() => {});
    await cluster.pass(2_000);
    const before = sender.node.metrics().broadcastsSent;
    await sender.send('a');
    await sender.node.broadcast(bytes('event'));
    expect(sender.node.metrics().broadcastsSent - before).toBe(2);
  });

  it.each([
    ['passes on', false],
    ['hands over when it closes', true],
  ])('goes ahead of an event that a member has taken over and %s', async (_, closes) => {
    const cluster = new NodeCluster(1);
    const emitter = await startServer(cluster);
    const { send } = observe(emitter.node);
    const [first, second] = [observe(cluster.create()), observe(cluster.create())];
    const { log } = second;
    await second.node.start();
    let fail;
    await startWorker(first, () => new Promise((_, reject) => (fail = reject)), closes ? 20_000 : 100);
    await cluster.converge();

    // The second worker hears nothing of the emitter any more.
    cluster.isolate(second.node);
    await send('news');
    await emitter.emit('job');
    await cluster.network.run(50);
    void emitter.node.close();
    expect(await cluster.network.runUntil(() => emitter.node.metrics().groupEventsPending === 0, 5_000)).toBe(true);
    cluster.instances[0].crash();
    cluster.network.heal();
    await startWorker(second, async () => void log.push('event'));
    await cluster.network.run(300);
    expect(log).toEqual([]);

    fail(new Error('The first attempt fails.'));
    if (closes) await cluster.outcome(cluster.sleep(10).then(() => first.node.close()));
    await cluster.network.run(500);
    // During a close, the node also notices the crash. The event then waits for the rest of its backoff.
    expect(second.node.metrics().missed).toBe(closes ? 1 : 0);
    expect(log).toEqual(closes ? ['missed', 'missed'] : ['missed', 'event']);
    expect(await cluster.until(() => log.includes('event'), 40_000)).toBe(true);
  });
});

describe('the option sendAhead', () => {
  it('passes on the messages of a node that has not set it', async () => {
    const cluster = new NodeCluster(1);
    const all = [];
    await cluster.add(2, (node, i) => all.push(observe(node, { sendAhead: i === 1 })));
    await all[0].send('a message that is longer than a trailer');
    await cluster.pass(100);
    expect(all[1].log).toEqual(['a message that is longer than a trailer']);
  });

  it('takes 12 bytes of maxMessageBytes, and a refused message is not missed', async () => {
    const cluster = new NodeCluster(1, { defaults: () => ({ maxMessageBytes: 2_000 }) });
    const all = [];
    await cluster.add(2, node => all.push(observe(node)));
    const [sender, receiver] = all;
    await sender.send('x'.repeat(1_988));
    await expect(sender.send('x'.repeat(1_989))).rejects.toThrow(GwyhMessageTooLargeError);
    await cluster.pass(100);
    await cluster.outcome(sender.node.request('ask', bytes(), { member: receiver.node.id }));
    expect(receiver.log).toEqual(['x'.repeat(1_988), 'request']);
  });

  it.each([{ sendAhead: 'yes' }, { sendAhead: true, ordered: true }])('is refused in %j', options => {
    const node = new NodeCluster(1).create();
    expect(() => node.channel('news', options)).toThrow(GwyhOptionsError);
  });
});
