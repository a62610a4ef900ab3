import { expect, it } from 'vitest';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';

const nameOf = user => `user:${String(user).padStart(36, '0')}`;
const bytesOf = hosts => hosts.instances.reduce((sum, { node }) => sum + node.metrics().bytesSent, 0);

it.each([0, 0.1])('opening a channel beside 500 others costs less than one catalog (loss: %f)', async loss => {
  const hosts = createSwitch();
  for (const _ of upTo(6)) await addHost(hosts);
  const [gateway, sender] = hosts.instances;
  const arrived = new Set();
  const open = user => gateway.node.channel(nameOf(user)).onBroadcast(() => arrived.add(user));
  const stops = upTo(500).map(open);
  await joinAll(hosts);
  hosts.loss = loss;
  const before = bytesOf(hosts);
  for (const i of upTo(30)) {
    stops[7 * i]();
    open(500 + i);
    await hosts.pass(50);
    void sender.node.channel(nameOf(500 + i)).broadcast(Uint8Array.of(1));
  }
  await hosts.pass(3_000, 50);
  expect(arrived.size).toBe(30);
  expect((bytesOf(hosts) - before) / 30).toBeLessThan(25_000);
});

it('members do not download the catalog of a new replica again', async () => {
  const hosts = createSwitch();
  const handlers = Object.fromEntries(upTo(400).map(i => [`${'x'.repeat(100)}.${i}`, null]));
  await addHost(hosts, handlers);
  for (const _ of upTo(29)) await addHost(hosts);
  await joinAll(hosts);
  const others = hosts.instances.map(({ node }) => ({ node, before: node.metrics().bytesReceived }));
  const replica = await addHost(hosts, handlers);
  await joinAll(hosts);
  expect(others.filter(({ node, before }) => node.metrics().bytesReceived - before > 40_000).length).toBeLessThan(15);
  for (const host of hosts.instances.slice(0, 30)) void host.emit(Object.keys(handlers)[399]);
  await hosts.pass(3_000, 50);
  expect(replica.got).toHaveLength(30);
});

it('nodes that start together refer to the catalogs of replicas', async () => {
  const hosts = createSwitch();
  for (const host of upTo(60))
    await addHost(hosts, Object.fromEntries(upTo(200).map(i => [`${'x'.repeat(100)}.${host % 6}.${i}`, null])));
  await joinAll(hosts);
  // A catalog has 22 kB. Without references to replicas, a node sends as much as 46 of them.
  expect(bytesOf(hosts) / 60).toBeLessThan(38 * 22_000);
});
