import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { startServer } from '../groups/servers.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** Services with replicas. Service `n` handles the pattern `to.<n>`, in a queue group if `isGrouped`. */
export async function startServices(services: number, replicas: number, isGrouped = false) {
  const cluster = new NodeCluster();
  const { network } = cluster;
  const counts = { handled: 0, wakeUps: 0 };
  const schedule = network.schedule.bind(network);
  const counting = Object.assign(Object.create(network), {
    schedule: (at, callback) => schedule(at, () => void (counts.wakeUps++, callback())),
    bind: network.bind.bind(network),
    endOfTurn: network.endOfTurn.bind(network),
    now: () => network.now(),
  });
  const instances = [];
  for (let i = 0; i < services * replicas; i++) {
    const service = i % services;
    const handlers = [[`to.${service}`, isGrouped && `service-${service}`, () => void counts.handled++]];
    instances.push({ service, ...(await startServer(cluster, handlers, { network: counting })) });
  }
  await cluster.converge();
  await network.run(10_000);
  const total = name => instances.reduce((sum, { node }) => sum + node.metrics()[name], 0);
  const read = () => ({ ...counts, datagrams: total('datagramsSent'), bytes: total('bytesSent') });

  /** What the whole cluster spends while each instance emits at this rate, with Poisson arrivals, to the next service. */
  async function measure(ms: number, perSecond: number, bytes = 500) {
    const random = new SeededRandom(1);
    const before = read();
    const end = network.now() + ms;
    let events = 0;
    const emitUntil = perSecond > 0 ? end : -Infinity;
    while (network.now() < emitUntil) {
      const { service, client } = instances[random.below(instances.length)];
      client.emit(`to.${(service + 1) % services}`, 'x'.repeat(bytes));
      events++;
      await network.run((-1_000 * Math.log(1 - random.unit())) / (perSecond * instances.length));
    }
    await network.run(Math.max(10, end - network.now()));
    return { events, ...Object.fromEntries(Object.entries(read()).map(([key, value]) => [key, value - before[key]])) };
  }

  return { cluster, network, instances, measure };
}
