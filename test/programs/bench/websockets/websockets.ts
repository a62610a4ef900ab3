import { UsageError } from '../../../support/processes/program.js';
import type { Bench, BenchOptions } from '../bench.js';
import { type Hosts, type NetworkPath, pathText, withHosts } from '../hosts.js';
import { Worker } from '../processes.js';
import { median, medians, rounded, roundedAll } from '../statistics.js';
import { textTable } from '../text-table.js';
import { type Broker, missingBroker, startBroker } from '../transports/broker.js';
import type { Arrivals } from './clients.js';
import type { ServerHello, ServerSetup } from './server.js';

const SERVERS = 3;
const REDIS_HOST = SERVERS;
const CLIENT_HOST = SERVERS + 1;
const RUNS = 5;
const ROUNDS = 5;
/** Of each side: in new processes, and until the JIT compiler has settled. */
export const WARM_UP_SECONDS = { fresh: 4, settled: 30 };
const ROUND_SECONDS = 0.5;
const UNLOADED = { count: 150, intervalMs: 2 };
const FIGURES = { perSecond: 'broadcasts/s', p50Ms: 'unloaded p50, ms', p99Ms: 'p99, ms' };

type Run = Record<'gwyh' | 'redis', Arrivals>;

export interface WebSocketsResult {
  readonly path: NetworkPath;
  readonly perServer: number;
  readonly redisVersion: string;
  readonly runs: Record<keyof typeof WARM_UP_SECONDS, Run[]>;
}

export const websockets: Bench<WebSocketsResult> = {
  summary: 'socket.io broadcasts across three servers, beside @socket.io/redis-adapter',

  run(options) {
    if (missingBroker('redis') !== undefined) throw new UsageError('Redis is missing: apt-get install redis-server');
    const at = options.args.indexOf('--clients');
    const perServer = at < 0 ? 1 : Number(options.args[at + 1]);
    if (!Number.isInteger(perServer) || perServer < 1) throw new UsageError('--clients takes a whole number above 0.');
    return withHosts(CLIENT_HOST + 1, options.args, hosts => compare(hosts, perServer, options));
  },

  table({ path, perServer, redisVersion, runs }) {
    const rows = Object.entries(runs).flatMap(([age, samples]) => rowsOf(age, samples, redisVersion));
    return `${SERVERS} servers with ${perServer} client(s) each, ${pathText(path)}\n${textTable(['', ...Object.values(FIGURES)], rows)}`;
  },
};

function rowsOf(age: string, runs: Run[], redisVersion: string): string[][] {
  const names = Object.keys(FIGURES) as (keyof Arrivals)[];
  const { gwyh, redis } = medians(runs);
  const ratio = (name: keyof Arrivals): string => {
    const ratios = runs.map(run => run.gwyh[name] / run.redis[name]);
    return `${median(ratios).toFixed(2)}x (${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)})`;
  };
  return [
    [`${age}: gwyh`, ...names.map(name => `${rounded(gwyh[name])}`)],
    [`${age}: Redis ${redisVersion}`, ...names.map(name => `${rounded(redis[name])}`)],
    [`${age}: gwyh / Redis`, ...names.map(ratio)],
  ];
}

/** Each fresh run has new processes. The settled runs share those of the last one. */
async function compare(hosts: Hosts, perServer: number, options: BenchOptions): Promise<WebSocketsResult> {
  const broker = await startBroker('redis', hosts.at(REDIS_HOST).address, hosts.at(REDIS_HOST).prefix);
  const count = options.isQuick ? 1 : RUNS;
  const runs: WebSocketsResult['runs'] = { fresh: [], settled: [] };
  while (runs.fresh.length < count) {
    const sides = { gwyh: await startSide(hosts, perServer), redis: await startSide(hosts, perServer, broker) };
    await warmUp(sides, WARM_UP_SECONDS.fresh);
    runs.fresh.push(await measureRun(sides, options));
    if (runs.fresh.length === count) {
      if (!options.isQuick) await warmUp(sides, WARM_UP_SECONDS.settled);
      while (runs.settled.length < count) runs.settled.push(await measureRun(sides, options));
    }
    await Promise.all([sides.gwyh.end(), sides.redis.end()]);
  }
  await broker.end();
  return { path: hosts.path, perServer, redisVersion: broker.version, runs };
}

type Sides = Record<keyof Run, Awaited<ReturnType<typeof startSide>>>;

/** The two sides take turns, so `seconds` for each takes twice as long. */
async function warmUp(sides: Sides, seconds: number): Promise<void> {
  const until = performance.now() + 2_000 * seconds;
  for (let round = 0; performance.now() < until; round++) await measureRound(sides, round);
}

async function measureRun(sides: Sides, options: BenchOptions): Promise<Run> {
  const rounds: Run[] = [];
  while (rounds.length < ROUNDS) rounds.push(await measureRound(sides, rounds.length));
  const run = medians(rounds);
  options.progress(JSON.stringify(roundedAll(run)));
  return run;
}

async function measureRound({ gwyh, redis }: Sides, round: number): Promise<Run> {
  if (round % 2 === 0) return { gwyh: await gwyh.measure(), redis: await redis.measure() };
  return { redis: await redis.measure(), gwyh: await gwyh.measure() };
}

async function startSide(hosts: Hosts, perServer: number, broker?: Broker) {
  const start = <Hello>(file: string, host: number, setup: object): Promise<[Worker, Hello]> =>
    Worker.start<Hello>(new URL(file, import.meta.url), [JSON.stringify(setup)], { prefix: hosts.at(host).prefix });
  const redis = broker && { host: hosts.at(REDIS_HOST).address, port: broker.port };
  const servers: [Worker, ServerHello][] = [];
  for (let i = 0; i < SERVERS; i++) {
    const setup: ServerSetup = { address: hosts.at(i).address, redis, peers: servers.map(([, { peer }]) => peer) };
    servers.push(await start<ServerHello>('server.js', i, setup));
  }
  for (const [server] of servers) await server.ask({ servers: SERVERS });
  const [clients] = await start('clients.js', CLIENT_HOST, { urls: servers.map(([, { url }]) => url), perServer });

  async function broadcast(load: { count: number }): Promise<Arrivals> {
    await servers[0]![0].ask(load);
    return clients.ask<Arrivals>(load);
  }
  let perSecond = 1_000;
  return {
    async measure(): Promise<Arrivals> {
      ({ perSecond } = await broadcast({ count: Math.ceil(perSecond * ROUND_SECONDS) }));
      return { ...(await broadcast(UNLOADED)), perSecond };
    },
    end: () => Promise.all([clients, ...servers.map(([server]) => server)].map(worker => worker.end())),
  };
}
