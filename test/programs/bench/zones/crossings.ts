import { execFileSync } from 'node:child_process';
import type { Bench } from '../bench.js';
import { type Host, withHosts } from '../hosts.js';
import { pause, until, Worker } from '../processes.js';
import { textTable } from '../text-table.js';
import { crossedPerEvent, type Load, type LoadName, LOADS, scheduleOf, type Site } from './loads.js';
import { LOCAL_MS, SimulatedSite } from './simulated-site.js';

const SIZES = [4, 3, 2];
const NODES = SIZES.reduce((a, b) => a + b);

/** Ethernet, IPv4 and UDP. */
const HEADER_BYTES = 14 + 20 + 8;

/** Long enough for the sessions that only served the join to expire. */
const SETTLE_MS = 20_000;

/** Bytes between zones per event. */
export interface CrossingsResult {
  readonly sockets: Record<LoadName, number>;
  readonly simulated: Record<LoadName, number>;
}

export const crossings: Bench<CrossingsResult> = {
  summary: 'bytes that cross zones with hub-and-spoke: one network namespace per zone, beside the simulation',
  async run({ progress }) {
    const site = await SimulatedSite.start({ sizes: SIZES, strategy: 'hub-and-spoke', remoteMs: LOCAL_MS, seed: 1 });
    const simulated = await crossedPerEvent(site, LOADS);
    progress('measuring on sockets, for about three minutes');
    return withHosts(SIZES.length, [], async hosts => {
      const zones = SIZES.map((_, zone) => hosts.at(zone));
      return { simulated, sockets: await crossedPerEvent(await SocketSite.start(zones), LOADS) };
    });
  },
  table: ({ sockets, simulated }) =>
    textTable(
      ['bytes per event', 'sockets', 'simulated', 'ratio'],
      (Object.keys(LOADS) as LoadName[]).map(name => [
        name,
        sockets[name].toFixed(0),
        simulated[name].toFixed(0),
        (sockets[name] / simulated[name]).toFixed(2),
      ]),
    ),
};

/** One process per zone. Traffic within a zone stays in its namespace, so the kernel's counters show what crosses. */
class SocketSite implements Site {
  private expected = 0;

  private constructor(
    private readonly hosts: readonly Host[],
    private readonly workers: readonly Worker[],
  ) {}

  static async start(hosts: readonly Host[]): Promise<SocketSite> {
    const workers: Worker[] = [];
    for (const [zone, { address, prefix }] of hosts.entries()) {
      const args = [zone, address, hosts[0]!.address, ...SIZES].map(String);
      workers.push((await Worker.start(new URL('./zone-worker.js', import.meta.url), args, { prefix }))[0]);
    }
    await pause(SETTLE_MS);
    return new SocketSite(hosts, workers);
  }

  get crossedBytes(): number {
    return this.hosts.reduce((sum, { prefix: [command, ...args] }) => {
      const output = execFileSync(command!, [...args, 'ip', '-s', '-j', 'link', 'show', 'eth0'], { encoding: 'utf8' });
      const [{ stats64 }] = JSON.parse(output) as [{ stats64: { tx: { bytes: number; packets: number } } }];
      return sum + stats64.tx.bytes - HEADER_BYTES * stats64.tx.packets;
    }, 0);
  }

  get now(): number {
    return performance.now();
  }

  pass(ms: number): Promise<void> {
    return pause(ms);
  }

  async play(load: Load): Promise<number> {
    const { length } = scheduleOf(load, NODES);
    this.expected += length * (NODES - 1);
    await this.ask(load);
    await until(async () => (await this.ask()) === this.expected, 15_000, 'every delivery');
    return length;
  }

  private async ask(load?: Load): Promise<number> {
    return (await Promise.all(this.workers.map(worker => worker.ask<number>({ load })))).reduce((a, b) => a + b);
  }
}
