import { GwyhNode } from '../../../lib/runtime/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { QuotaCpu } from '../../programs/simulator/nodes/cpu.js';
import { EventLoop } from '../../programs/simulator/nodes/event-loop.js';
import { bytes, NodeCluster, text } from './node-cluster.js';

/** CPU time in each 100 ms. Eight replicas need about 0.85 ms, and 17 need 1.2 ms. */
const AMPLE_MS = 10;

/** Replicas with a CPU quota that all emit, ten events a second in all. Cold ones have sessions only with their links. */
export async function startQuotaFleet({
  replicas = 8,
  bystanders = 0,
  seed = 1,
  isCold = false,
  setUp = _node => {},
} = {}) {
  const random = new SeededRandom(seed);
  const quotas = [];
  const cluster = new NodeCluster(seed, {
    conditions: { latencyMs: 0.2 },
    createNode(options) {
      const host = quotas.push(100) - 1;
      return new GwyhNode({ ...options, network: new EventLoop(options.network, cpu, host).network });
    },
  });
  const { network } = cluster;
  const cpu = new QuotaCpu(network, random.fork(), host => quotas[host]);
  const events = [];
  const channels = [];
  const missed = [];
  const downs = [];
  await cluster.add(replicas + bystanders, (node, host) => {
    node.on('down', ({ id }) => downs.push(id));
    if (host >= replicas) return;
    missed[host] = [];
    channels[host] = node.channel('events', { onMissed: info => missed[host].push({ ...info, at: network.now() }) });
    channels[host].onBroadcast(payload => {
      const event = events[text(payload)];
      event.delays.set(host, network.now() - event.at);
    });
  });
  for (const node of cluster.nodes) setUp(node);

  function emit(host) {
    const event = { host, at: network.now(), delays: new Map() };
    void channels[host].broadcast(bytes(events.push(event) - 1));
    return event;
  }

  /** Returns the events of that time, and the datagrams that each replica has sent in a second. */
  async function run(seconds, quotaMs = AMPLE_MS, short = replicas, call = emit) {
    quotas.fill(AMPLE_MS, 0, replicas).fill(quotaMs, 0, short);
    const first = events.length;
    const { sent } = network.counts;
    for (const end = network.now() + 1_000 * seconds; network.now() < end; await network.run(0)) {
      const host = random.below(replicas);
      if (cluster.instances[host].isRunning) call(host);
      network.advance(-100 * Math.log(1 - random.unit()));
    }
    return { events: events.slice(first), datagrams: (network.counts.sent - sent) / replicas / seconds };
  }

  /** The share of these events' deliveries that took at most so long. */
  function shareWithin(some, ms) {
    return (
      some.flatMap(({ delays }) => [...delays.values()]).filter(delay => delay <= ms).length /
      some.length /
      (replicas - 1)
    );
  }

  await (isCold ? cluster.pass(10_000) : run(6, 100));
  return { cluster, missed, downs, emit, run, shareWithin };
}
