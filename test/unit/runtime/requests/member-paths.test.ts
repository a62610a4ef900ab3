import { expect, it, vi } from 'vitest';
import { GwyhInspector } from '../../../../lib/runtime/index.js';
import { bytes, NodeCluster } from '../../../support/nodes/node-cluster.js';
import { limitRate, startLab } from '../../../support/nodes/request-lab.js';

it('an inspector refuses a status of more than 1 MiB', async () => {
  const cluster = new NodeCluster();
  const [tool, member] = await cluster.add(2);
  vi.spyOn(member, 'statistics').mockReturnValue({ patterns: ['x'.repeat(2 ** 20)] });
  const { message } = await cluster.outcome(new GwyhInspector(tool).status(member.id));
  expect(message).toContain('the reply is too large');
});

it('drain() waits until a caller knows of it, so that its request under way is refused and not lost', async () => {
  const { cluster, network, servers, send } = await startLab(1);
  network.conditions = () => ({ latencyMs: 50 });
  send();
  await cluster.pass(500);
  const call = send();
  await cluster.outcome(servers[0].node.drain().then(() => servers[0].node.close()));
  await cluster.pass(500);
  expect([call.end, servers[0].runs]).toEqual(['GwyhBusyError', 1]);
});

it("a silent caller's late requests do not prolong drain()", async () => {
  const { cluster, network, caller, servers, send } = await startLab(1);
  send();
  await cluster.pass(100);
  // The caller never hears of the drain, so it goes on sending.
  network.conditions = (_from, to) => ({ latencyMs: to.address === caller.endpoint.address ? 5_000 : 1 });
  const startedAt = network.now();
  for (const ms of [300, 600, 900]) network.schedule(startedAt + ms, () => void send());
  await cluster.outcome(servers[0].node.drain());
  expect(network.now() - startedAt).toBeLessThan(1_200);
});

it('large messages get larger datagrams on a path that carries them', async () => {
  const { cluster, network, send } = await startLab([{ maxDatagramBytes: 8_900 }], { maxDatagramBytes: 8_900 });
  let largest = 0;
  network.onDatagram = (_from, _to, { length }) => void (largest = Math.max(largest, length));
  for (let i = 0; i < 5; i++) {
    send({}, { payload: new Uint8Array(50_000) });
    await cluster.pass(200);
  }
  expect(largest).toBeGreaterThan(8_000);
});

it.each([
  ['on loopback', true, '127.0.0.1'],
  ['on another host', false, undefined],
])('the port of a silent member %s behind a full queue is checked: %s', async (_title, isChecked, host) => {
  const cluster = new NodeCluster();
  const { network } = cluster;
  const [caller, server] = [7_000, 7_001].map(port => cluster.createInstance(host && { bind: `${host}:${port}` }));
  const checkPort = vi.fn<() => void>();
  const { bind } = caller.network;
  caller.network.bind = async (...args) => Object.assign(await bind(...args), { checkPort });
  server.node.serve('job', () => bytes());
  for (const { node } of [caller, server]) await node.start();
  await cluster.converge();
  limitRate(network, 1_000_000);
  for (let i = 0; i < 10; i++) caller.node.request('job', new Uint8Array(100_000)).catch(() => {});
  await cluster.pass(2_000);
  checkPort.mockClear();
  server.freeze(1_500);
  await cluster.pass(2_000);
  expect(checkPort.mock.calls.length > 0).toBe(isChecked);
});
