import { randomBytes } from 'node:crypto';
import { describe, expect, it, onTestFinished } from 'vitest';
import { OffloadSocket } from '../../../lib/runtime/network/offload-socket.js';
import { udpNetwork } from '../../../lib/runtime/network/udp-network.js';
import { LoopbackCluster, SOCKETS, until } from '../../support/nodes/loopback-cluster.js';
import { failingLibc, HAS_OFFLOAD } from '../../support/nodes/offload.js';

/** What nodes take 127.0.0.1 for, because they send no runs on loopback. It never reaches a socket. */
const ALIAS = '192.0.2.1';
const toReal = ({ port }) => ({ address: '127.0.0.1', port });

function aliasedNetwork(bind = udpNetwork.bind) {
  return {
    ...udpNetwork,
    async bind(local, listener, ...rest) {
      const socket = await bind(toReal(local), ({ port }, bytes) => listener({ address: ALIAS, port }, bytes), ...rest);
      const send = socket.send.bind(socket);
      socket.send = (to, ...bytes) => send(toReal(to), ...bytes);
      const checkPort = socket.checkPort?.bind(socket);
      if (checkPort) socket.checkPort = to => checkPort(toReal(to));
      socket.address = { ...socket.address, address: ALIAS };
      return socket;
    },
  };
}

async function startCluster(offloads, first = {}) {
  const cluster = new LoopbackCluster(offloads);
  onTestFinished(() => cluster.close());
  const { address } = await cluster.add({ network: aliasedNetwork(), ...first });
  for (let i = 0; i < 2; i++) await cluster.add({ network: aliasedNetwork(), peers: [`${ALIAS}:${address.port}`] });
  await cluster.ready();
  return cluster;
}

/** Broadcasts events of mixed sizes from the first node, and expects all of them in order at the others. */
async function expectBurst(cluster, during = _index => {}) {
  const events = Array.from({ length: 5_000 }, (_, i) => randomBytes(i % 500 === 0 ? 20_000 : 40 + (i % 90)));
  for (const [i, event] of events.entries()) {
    during(i);
    await cluster.nodes[0].broadcast(event);
  }
  for (const received of cluster.received.slice(1)) {
    await until(() => received.length >= events.length);
    expect(Buffer.concat(received.map(({ payload }) => payload)).equals(Buffer.concat(events))).toBe(true);
  }
}

const total = (cluster, name) => cluster.nodes.reduce((sum, node) => sum + node.metrics()[name], 0);

describe.runIf(HAS_OFFLOAD)('segmentation offload', () => {
  it.each(SOCKETS)('a burst arrives in order on %s, beside random datagrams and runs', async (_, offloads) => {
    const cluster = await startCluster(offloads);
    const stranger = await udpNetwork.bind({ address: '127.0.0.1', port: 0 }, () => answers++, 0, true);
    onTestFinished(() => stranger.close());
    let answers = 0;
    await expectBurst(cluster, i => {
      if (i % 50 !== 0) return;
      const to = { address: '127.0.0.1', port: cluster.nodes[i % 3].address.port };
      const size = 1 + ((i * 7) % 1_400);
      stranger.send(to, randomBytes(size * (1 + (i % 11))), size);
    });
    expect([answers, total(cluster, 'drop.malformed')]).toEqual([0, 0]);
    const expected = cluster.nodes.map((_node, i) => Number(offloads[i % offloads.length]));
    expect(cluster.nodes.map(node => node.metrics().socketOffload)).toEqual(expected);
  });

  it('a refusal in the middle of a burst loses no datagram, and is logged once', async () => {
    let runs = 0;
    const libc = await failingLibc(call => call === 'sendSegments' && ++runs > 10 && 'EIO');
    const network = aliasedNetwork(async (local, listener) => new OffloadSocket(libc, local, listener));
    const lines = [];
    const log = line => lines.push(line);
    const cluster = await startCluster([true], { network, logger: { log, warn: log, error: log } });
    await expectBurst(cluster);
    // On a slow machine, the burst itself causes backpressure and a shortage of CPU.
    const others = lines.filter(line => !/^(Backpressure|Joined)|GWYH_CLUSTER_CPU_STARVATION/.test(line));
    expect(others).toEqual([expect.stringMatching(/, offloaded socket\.$/), expect.stringMatching(/now off.*EIO/)]);
    expect(cluster.nodes[0].metrics()).toMatchObject({ socketOffload: 0, sendErrors: 0, datagramsLost: 0 });
  });

  it('a closed port steers requests away from a member, but does not remove it', async () => {
    let lastSocket;
    const bind = async (...args) => (lastSocket = await udpNetwork.bind(...args));
    const cluster = new LoopbackCluster();
    onTestFinished(() => cluster.close());
    // Timers are held back at the end, so that no retransmission timeout can notice the silence.
    let held;
    const schedule = (at, callback) => udpNetwork.schedule(at, () => (held ? held.push(callback) : callback()));
    const caller = await cluster.add({ network: { ...udpNetwork, schedule } });
    const servers = [await cluster.add(), await cluster.add({ network: { ...udpNetwork, bind }, closeTimeoutMs: 0 })];
    for (const server of servers) server.serve('name', () => new Uint8Array(0));
    await cluster.ready();
    const ask = options => caller.request('name', new Uint8Array(0), options);
    for (const member of [undefined, ...servers.map(({ id }) => id)]) await ask({ member });
    await until(() => caller.metrics().unicastQueueBytes === 0);
    await lastSocket.close();
    held = [];
    void ask({ member: servers[1].id, timeoutMs: 1_000 }).catch(() => {});
    await until(() => caller.statistics().avoided.some(({ reason }) => reason === 'unreachable'), 10_000).finally(
      () => {
        for (const callback of held) setImmediate(callback);
        held = undefined;
      },
    );
    expect(caller.statistics().avoided).toContainEqual(
      expect.objectContaining({ id: servers[1].id, reason: 'unreachable' }),
    );
    for (let i = 0; i < 20; i++) expect((await ask()).member.id).toBe(servers[0].id);
    expect(caller.members()).toHaveLength(2);
  });
});
