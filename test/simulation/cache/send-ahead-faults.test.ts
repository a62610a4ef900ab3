import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { announceNoInterest } from '../../support/nodes/gossip-only.js';
import { holdChannelMessages } from '../../support/nodes/late-channels.js';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

/** Opens the channel, and logs its messages and losses, and the node's events and requests. */
function observe(node) {
  const log = [];
  const channel = node.channel('news', { sendAhead: true, onMissed: () => log.push('missed') });
  channel.onBroadcast(payload => log.push(text(payload)));
  node.onBroadcast(payload => log.push(text(payload).trim()));
  node.serve('ask', request => {
    log.push('request');
    request.end();
  });
  return { node, log, send: message => channel.broadcast(bytes(message)) };
}

const ask = (cluster, from, to) => cluster.outcome(from.request('ask', bytes(), { member: to.id }));

it('a node that joins a busy sender does not later report the messages from before its join', async () => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 5, jitterMs: 1 } });
  const all = [];
  await cluster.add(2, node => all.push(observe(node)));
  const [sender] = all;
  let newcomer;
  for (let i = 0; i < 60; i++) {
    void sender.send(i);
    if (i === 20) await (newcomer = observe(cluster.create())).node.start();
    await cluster.network.run(10);
  }
  await cluster.pass(3_000);
  await ask(cluster, sender.node, newcomer.node);
  expect(newcomer.log.slice(-2)).toEqual(['59', 'request']);
});

it('an event that a member without the channel repairs does not overtake the messages of its crashed emitter', async () => {
  const cluster = new NodeCluster(1);
  const all = [];
  await cluster.add(2, node => all.push(observe(node)));
  await cluster.add(1, node => node.onBroadcast(() => {}));
  const [emitter, listener] = all;
  await emitter.node.broadcast(bytes('first'));
  await cluster.pass(100);
  cluster.isolate(listener.node);
  await emitter.send('news');
  await emitter.node.broadcast(bytes('second'));
  await cluster.network.run(20);
  cluster.instances[0].crash();
  await cluster.network.run(20);
  cluster.network.heal();
  await cluster.until(() => listener.log.includes('second'), 15_000);
  expect(listener.log).toEqual(['first', 'missed', 'second']);
});

it('a node without onMissed raises missed for a message that it will no longer deliver', async () => {
  const cluster = new NodeCluster(1);
  const log = [];
  const [sender, receiver] = await cluster.add(2);
  receiver.channel('news', { sendAhead: true }).onBroadcast(() => log.push('message'));
  receiver.on('missed', () => log.push('missed'));
  receiver.serve('ask', request => {
    log.push('request');
    request.end();
  });
  await cluster.pass(1_000);
  // Too large to be repeated, and slower than the request.
  void sender.channel('news', { sendAhead: true }).broadcast(new Uint8Array(100_000));
  await ask(cluster, sender, receiver);
  await cluster.pass(1_000);
  expect(log).toEqual(['missed', 'request']);
});

/** The receiver learns of the channel's messages only from preambles. */
async function startWithLateChannel(size) {
  const cluster = new NodeCluster(1);
  const all = [];
  await cluster.add(size, node => all.push(observe(node)));
  const [sender, receiver] = all;
  holdChannelMessages(receiver.node);
  return { cluster, sender, receiver };
}

it('a preamble that was discarded with its stream is sent again', async () => {
  const { cluster, sender, receiver } = await startWithLateChannel(2);
  cluster.isolate(receiver.node);
  await sender.send('news');
  const failing = sender.node.request('ask', bytes(), { member: receiver.node.id }).catch(error => error);
  await cluster.network.run(10);
  sender.node['running'].messaging.abandon(receiver.node.id);
  cluster.network.heal();
  await cluster.outcome(failing);
  await cluster.pass(1_500);
  await ask(cluster, sender.node, receiver.node);
  expect(receiver.log.slice(0, 2)).toEqual(['news', 'request']);
});

it('a preamble goes ahead of an event that travels as a notice', async () => {
  disableRelays();
  const { cluster, sender, receiver } = await startWithLateChannel(4);
  cluster.cut(cluster.instances[0], cluster.instances[1]);
  await sender.node.broadcast(bytes('first'));
  await cluster.pass(12_000);
  await sender.send('news');
  await sender.node.broadcast(bytes('second'));
  await cluster.until(() => receiver.log.includes('second'), 15_000);
  expect(receiver.log).toEqual(['first', 'news', 'second']);
});

/** Returns what a newcomer's listener saw before the join. Only lost packets let an event come that early. */
async function joinAmidGossip(seed) {
  const cluster = new NodeCluster(seed);
  const [sender] = await cluster.add(2, announceNoInterest);
  cluster.network.conditions = () => ({ latencyMs: 5, jitterMs: 5, loss: 0.3 });
  const { node, log } = observe(cluster.create());
  const cache = new GwyhCache(node);
  const early = [];
  let hasJoined = false;
  node.on('ready', () => (hasJoined = true));
  node.onBroadcast(() => hasJoined || early.push([log.at(-2), cache.has('a'), cache.stats().flushes]));
  await node.start();
  await cache.wrap('a', () => 'old');
  while (!node.isReady) {
    void sender.broadcast(bytes('event'));
    await cluster.network.run(5);
  }
  expect(cache.stats().entries).toBe(0);
  expect(cluster.warnings.join()).not.toContain('reason: join');
  return early;
}

it('a gossiped event that reaches a joining node follows onMissed, and finds its cache hidden', async () => {
  let early = [];
  for (let seed = 1; seed <= 100 && early.length === 0; seed++) early = await joinAmidGossip(seed);
  expect(early[0]).toEqual(['missed', false, 0]);
});
