import { randomUnit } from '../../../lib/engine/base/random.js';
import { bytes, NodeCluster } from './node-cluster.js';

/** Gives every sender a link of this rate with a queue of 50 ms. */
export function limitRate(network, bitsPerSecond: number) {
  const freeAt = new Map<string, number>();
  let bits = 0;
  network.onDatagram = (_from, _to, datagram) => void (bits = 8 * (datagram.length + 28));
  network.conditions = ({ address }) => {
    const waitMs = Math.max(0, (freeAt.get(address) ?? 0) - network.now());
    if (waitMs > 50) return { loss: 1 };
    const ms = waitMs + (1_000 * bits) / bitsPerSecond;
    freeAt.set(address, network.now() + ms);
    return { latencyMs: 1 + ms };
  };
}

/** One node of a lab. By default its `job` handler replies after `handlerMs()`; assign `handle` to change that. */
export function labNode(cluster: NodeCluster, { serves = true, ...options }) {
  const logs: string[] = [];
  const log = line => void logs.push(line);
  const instance = cluster.createInstance({ logger: { log, warn: log, error: log }, ...options });
  const { node, network, endpoint } = instance;
  const self = {
    node,
    endpoint,
    logs,
    runs: 0,
    handlerMs: () => 0,
    handle(request): unknown {
      return void network.schedule(network.now() + self.handlerMs(), () => request.end(bytes(node.id)));
    },
    freeze: ms => instance.freeze(ms),
    kill: () => instance.crash(),
    reportClosedPort: to => instance.reportClosedPort(to),
  };
  if (serves) node.serve('job', request => (self.runs++, self.handle(request) as undefined));
  return self;
}

/** A cluster whose first node is the caller. It serves nothing unless its options say `serves: true`. */
export async function startLab(servers: number | object[], callerOptions = {}, seed = 1) {
  const cluster = new NodeCluster(seed);
  const { network } = cluster;
  const specs = typeof servers === 'number' ? Array.from({ length: servers }, () => ({})) : servers;
  const all: ReturnType<typeof labNode>[] = [];
  for (const options of [{ serves: false, ...callerOptions }, ...specs]) {
    all.push(labNode(cluster, options));
    await all.at(-1).node.start();
  }
  await cluster.converge();
  const [caller] = all;

  /** Sends a request. `end` becomes `ok` or the error's name, after `ms`. */
  function send(options = {}, { name = 'job', payload = bytes(), onEnd = () => {} } = {}) {
    const startedAt = network.now();
    const call = { end: undefined, ms: NaN, message: '' };
    const end = (result, message = '') => {
      Object.assign(call, { end: result, message, ms: network.now() - startedAt });
      onEnd();
    };
    const observer = { next() {}, complete: () => end('ok'), error: error => end(error.name, error.message) };
    caller.node.requestStream(name, payload, observer, options);
    return call;
  }

  /** Returns the share of the handler runs during `run` that each node had, the caller first. */
  function sharesOf(run: () => void) {
    const before = all.map(({ runs }) => runs);
    run();
    const counts = all.map(({ runs }, i) => runs - before[i]);
    const total = counts.reduce((sum, count) => sum + count);
    return counts.map(count => count / total);
  }

  /** Sends `count` requests, `concurrency` at a time, and waits for their ends. Returns the shares. */
  const closedLoop = (concurrency: number, count: number) =>
    sharesOf(() => {
      let [sent, ended] = [0, 0];
      const next = () => void (sent++ < count && send({}, { onEnd: () => (ended++, next()) }));
      for (let i = 0; i < concurrency; i++) next();
      network.advanceUntil(() => ended === count, 3_600_000);
    });

  /** Sends requests at a fixed rate. Returns them, and the shares. */
  function openLoop(perSecond: number, ms: number, options = {}) {
    const calls: ReturnType<typeof send>[] = [];
    const shares = sharesOf(() => {
      while (calls.length < (perSecond * ms) / 1_000) {
        calls.push(send(options));
        network.advance(1_000 / perSecond);
      }
    });
    return { calls, shares };
  }

  /** Drops everything between the caller and a server. */
  const cut = server => cluster.cut(caller, server);

  const random = () => randomUnit(target => network.random(target));
  return { cluster, network, all, caller, servers: all.slice(1), send, closedLoop, openLoop, cut, random };
}

/** How often each end occurs. */
export function tally(calls: readonly { end: string }[]) {
  const counts = {};
  for (const { end } of calls) counts[end] = (counts[end] ?? 0) + 1;
  return counts;
}
