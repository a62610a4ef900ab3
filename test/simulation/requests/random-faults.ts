import { randomUnit } from '../../../lib/engine/base/random.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

const FAULTS = ['kill', 'restart', 'stuck', 'slow', 'failing', 'block', 'firewall', 'deploy'] as const;

const WORKERS = 12;
const HANDLER_MS = 100;
const TIMEOUT_MS = 10_000;
const FAULT_MS = 8_000;

/** Longer than a timeout, and than a member takes to be tried again after one. */
const RECOVERY_MS = 60_000;

/** Twelve workers of one caller keep four servers busy, while one server after another has a random fault. */
export async function runRandomFaults(seed: number) {
  const cluster = new NodeCluster(seed);
  const { network } = cluster;
  const random = () => randomUnit(bytesOut => network.random(bytesOut));
  const choose = list => list[Math.floor(random() * list.length)];
  const runs = new Map<string, number>();
  const calls = [];

  async function startServer(options = {}) {
    const server = cluster.createInstance({ peers: [`${caller.address.address}:6969`], ...options });
    const { node } = server;
    server.mode = 'healthy';
    node.serve('job', request => {
      const id = text(request.payload);
      runs.set(id, (runs.get(id) ?? 0) + 1);
      if (server.mode === 'failing') return request.fail(new Error('no database'));
      if (server.mode === 'stuck') return;
      const ms = HANDLER_MS * (0.8 + 0.4 * random()) * (server.mode === 'slow' ? 20 : 1);
      server.network.schedule(network.now() + ms, () => request.end(request.payload));
    });
    await node.start();
    return server;
  }

  const [caller] = await cluster.add(1);
  const servers = [];
  for (let i = 0; i < 4; i++) servers.push(await startServer());
  await cluster.converge();
  const loss = choose([0, 0.01, 0.02, 0.05]);
  network.conditions = () => ({ latencyMs: 0.5, jitterMs: 0.5, loss });

  let isSending = false;
  let replies = 0;
  function work(idempotent) {
    if (!isSending) return;
    const call = { id: `${calls.length}`, idempotent, startedAt: network.now(), ends: [], endedAt: NaN };
    calls.push(call);
    const end = result => {
      call.ends.push(result);
      call.endedAt = network.now();
      network.schedule(network.now() + 0.1, () => work(idempotent));
    };
    let reply;
    const observer = {
      next: payload => void (reply = text(payload)),
      complete: () => (replies++, end(reply === call.id ? 'ok' : 'wrong reply')),
      error: error => end(error.name),
    };
    caller.requestStream('job', bytes(call.id), observer, { timeoutMs: TIMEOUT_MS, idempotent });
  }
  async function repliesPerSecond(ms) {
    const before = replies;
    await network.run(ms);
    return (1_000 * (replies - before)) / ms;
  }

  /** Starts a fault, and returns a function that ends it. */
  async function inject(fault, index) {
    const server = servers[index];
    const { node } = server;
    const replace = async (options?) => void (servers[index] = await startServer(options));
    const { address } = node;
    switch (fault) {
      case 'kill':
      case 'restart':
        server.crash();
        if (fault === 'kill') return replace;
        network.schedule(network.now() + 2_000 * random(), () => void replace({ bind: `${address.address}:6969` }));
        return undefined;
      case 'deploy':
        void node.close();
        return replace;
      case 'block':
        return void server.freeze(FAULT_MS);
      case 'firewall': {
        const both = [
          [caller.address, address],
          [address, caller.address],
        ];
        for (const [from, to] of choose([both, both.slice(0, 1), both.slice(1)])) network.block(from, to);
        return () => network.heal();
      }
      default:
        server.mode = fault;
        return () => void (server.mode = 'healthy');
    }
  }

  const rounds = [];
  for (let round = 0; round < 3; round++) {
    const fault = choose(FAULTS);
    isSending = true;
    for (let i = 0; i < WORKERS; i++) work(i % 3 === 0);
    await network.run(500);
    const healthy = await repliesPerSecond(2_000);
    const first = calls.findIndex(({ ends }) => ends.length === 0);
    const repair = await inject(fault, Math.floor(4 * random()));
    const faulty = await repliesPerSecond(FAULT_MS);
    isSending = false;
    await repair?.();
    await network.run(100);
    network.advance(RECOVERY_MS);
    await network.run(100);
    const failed = calls.slice(first).filter(({ ends }) => ends[0] !== 'ok');
    rounds.push({ fault, loss, throughput: faulty / healthy, failed });
  }

  const violations = calls.flatMap(({ id, idempotent, ends, startedAt, endedAt }) => [
    ...(ends.length === 1 && ends[0] !== 'wrong reply' ? [] : [`request ${id} ended with [${ends}]`]),
    ...(endedAt - startedAt > TIMEOUT_MS + 1 ? [`request ${id} outlasted its timeout`] : []),
    ...(runs.get(id) > (idempotent ? 2 : 1) ? [`request ${id} ran ${runs.get(id)} times`] : []),
  ]);
  return { calls, rounds, violations, nodes: [caller, ...servers.map(({ node }) => node)] };
}
