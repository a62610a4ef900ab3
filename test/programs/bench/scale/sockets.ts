import { cpuSeconds, pause, Worker } from '../processes.js';
import { withSharedHost } from '../shared-host.js';
import { median } from '../statistics.js';
import type { HostQuestion, HostReport } from './host.js';
import { type Arrivals, INVALIDATIONS, type SocketsResult } from './result.js';

/** The range for benchmarks (RFC 2544). Each instance has an address of its own. */
const SUBNET = '198.18.0.1/16';

/** The survivors share so many processes. Every tenth instance runs in a further one, which is killed. */
const PROCESSES = 3;
const HOST_FLAGS = ['--max-old-space-size=6000', '--max-semi-space-size=64'];

/** Instances start in waves, each as soon as all processes answer promptly again. */
const WAVE = 20;
const PROMPT_MS = 100;

const INVALIDATION_PAUSE_MS = 3_000;
const WINDOW_MS = 5_000;
const MAX_WAIT_MS = 180_000;

/** The processes are idle again once they use at most this many times their earlier CPU. */
const IDLE_FACTOR = 2;

const addressOf = (index: number): string => `198.18.${index >> 7}.${(index & 127) + 1}:6969`;
const isDoomed = (index: number): boolean => index % 10 === 9;

export function measureSockets(size: number, progress: (text: string) => void): Promise<SocketsResult> {
  return withSharedHost(async ({ prefix }) => {
    const hosts: Worker[] = [];
    const options = { prefix, execArgv: [...process.execArgv, ...HOST_FLAGS] };
    while (hosts.length <= PROCESSES)
      hosts.push((await Worker.start(new URL('host.js', import.meta.url), [], options))[0]);
    const doomed = hosts.at(-1)!;
    const survivors = hosts.slice(0, -1);
    const indices = Array.from({ length: size }, (_, index) => index);
    const doomedAddresses = new Set(indices.filter(isDoomed).map(addressOf));

    const startedAt = performance.now();
    for (const index of indices) {
      const question = { type: 'start', bind: addressOf(index), peers: [0, 1, 2].map(addressOf) };
      await (isDoomed(index) ? doomed : survivors[index % PROCESSES]!).ask(question);
      if (index % WAVE === WAVE - 1) await awaitCalm(hosts);
      if (index % 100 === 99) progress(`${index + 1} instances have started`);
    }
    const downs = await awaitMembers(hosts, size - 1);
    const joinSeconds = (performance.now() - startedAt) / 1_000;

    progress('idle');
    await pause(30_000);
    const idleCores = await measureCores(hosts, 3 * WINDOW_MS);
    downs.push(...(await askAll<HostReport>(hosts, 'report')).flatMap(report => [...report.downs]));

    progress('invalidations');
    await invalidate(survivors);
    const calm = await askAll<HostReport>(hosts, 'report');
    const confirmMs = (await survivors[0]!.ask<number | null>({ type: 'confirm' })) ?? undefined;
    await awaitCalm(hosts);
    calm.push(...(await askAll<HostReport>(hosts, 'report')));

    progress(`${doomedAddresses.size} instances crash`);
    await doomed.end();
    const crashedAt = performance.now();
    await invalidate(survivors);
    const isOverdue = (): boolean => performance.now() - crashedAt > MAX_WAIT_MS;
    while (!isOverdue() && (await measureCores(survivors, WINDOW_MS)) > IDLE_FACTOR * idleCores);
    const recoverySeconds = (performance.now() - crashedAt) / 1_000;
    const crash = await askAll<HostReport>(survivors, 'report');
    for (const host of survivors) await host.end();

    downs.push(...calm.flatMap(report => [...report.downs]));
    downs.push(...crash.flatMap(report => [...report.downs].filter(address => !doomedAddresses.has(address))));
    return {
      size,
      joinSeconds,
      idleCores,
      confirmMs,
      calm: arrivalsOf(calm, size),
      crash: arrivalsOf(crash, size - doomedAddresses.size),
      recoverySeconds,
      falseDowns: new Set(downs).size,
      warnings: [...new Set(crash.flatMap(({ warnings }) => Object.keys(warnings)))].sort(),
    };
  }, SUBNET);
}

function askAll<Answer>(hosts: readonly Worker[], type: HostQuestion['type']): Promise<Answer[]> {
  return Promise.all(hosts.map(host => host.ask<Answer>({ type })));
}

async function awaitCalm(hosts: readonly Worker[]): Promise<void> {
  const end = performance.now() + MAX_WAIT_MS;
  for (let prompt = 0; prompt < 5;) {
    await pause(300);
    const askedAt = performance.now();
    if (askedAt > end) throw new Error('The processes stay busy. This machine is too small for so many instances.');
    await askAll(hosts, 'ping');
    prompt = performance.now() - askedAt < PROMPT_MS ? prompt + 1 : 0;
  }
}

/** Returns the addresses that were reported down in the meantime. */
async function awaitMembers(hosts: readonly Worker[], members: number): Promise<string[]> {
  const downs: string[] = [];
  for (const end = performance.now() + MAX_WAIT_MS; performance.now() < end; await pause(1_000)) {
    const reports = await askAll<HostReport>(hosts, 'report');
    downs.push(...reports.flatMap(report => [...report.downs]));
    if (reports.every(({ fewestMembers }) => fewestMembers === members)) return downs;
  }
  throw new Error('The instances have not all found each other.');
}

async function measureCores(hosts: readonly Worker[], ms: number): Promise<number> {
  const pids = hosts.map(({ pid }) => pid);
  const before = cpuSeconds(pids);
  await pause(ms);
  return (1_000 * (cpuSeconds(pids) - before)) / ms;
}

async function invalidate(hosts: readonly Worker[]): Promise<void> {
  for (let i = 0; i < INVALIDATIONS; i++)
    await Promise.all([hosts[i % hosts.length]!.ask({ type: 'invalidate' }), pause(INVALIDATION_PAUSE_MS)]);
}

function arrivalsOf(reports: readonly HostReport[], instances: number): Arrivals {
  const delaysMs = reports.flatMap(report => report.delaysMs);
  return {
    due: INVALIDATIONS * (instances - 1),
    arrived: delaysMs.length,
    medianMs: median(delaysMs),
    slowestMs: Math.max(...delaysMs),
    stallMs: Math.max(...reports.map(({ stallMs }) => stallMs)),
    missed: reports.reduce((sum, { missed }) => sum + missed, 0),
  };
}
