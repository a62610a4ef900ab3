import { randomBytes } from 'node:crypto';
import type { Host, Hosts } from '../hosts.js';
import { cpuSeconds, pause, residentMib, until, Worker } from '../processes.js';
import { percentile } from '../statistics.js';
import { type Broker, startBroker } from './broker.js';
import type { EmitQuestion, EmitterReport } from './emit-run.js';
import type { EmitterQuestion } from './emitter.js';
import type { ListenerQuestion, ListenerReport } from './listener.js';
import { type ClusterTransport, type EventKind, type WorkerSetup } from './transport.js';

/** Longest forming of a cluster on a busy machine, ms. */
const FORMING_MS = 60_000;

/** A run is over when nothing came for this long, ms: longer than the longest wait between the first repair requests. */
const SILENCE_MS = 1_500;

/** Of all events of a run, ms. */
export interface Latency {
  readonly p50: number;
  readonly p99: number;
}

/** Events of one emitter, at all listeners, in one run. */
export interface RunFigures {
  readonly emitPerSecond: number;
  /** At the slowest listener, or in the whole group, from the first emit to the last event that came. */
  readonly receivedPerSecond: number;
  readonly lost: number;
  readonly duplicates: number;
  /** Of all processes together, broker included, for a million emitted events. */
  readonly cpuSecondsPerMillion: number;
  /** From `emit()` to the handler, over all listeners; 0 when the run was flat out. */
  readonly latencyMs: Latency;
}

/** One emitter and its listeners over one transport, with the broker if it has one: each a process. */
export class Cluster {
  private run = 0;

  private constructor(
    readonly transport: ClusterTransport,
    private readonly emitter: Worker,
    private readonly listeners: readonly Worker[],
    readonly broker: Broker | undefined,
    private readonly kind: EventKind,
  ) {}

  /** Needs `size + 2` hosts. */
  static async start(
    transport: ClusterTransport,
    size: number,
    hosts: Hosts,
    hasNest: boolean,
    kind: EventKind = 'small',
  ): Promise<Cluster> {
    const [brokerHost, emitterHost] = [hosts.at(size + 1), hosts.at(size)];
    const broker =
      transport === 'nats' ? await startBroker(transport, brokerHost.address, brokerHost.prefix) : undefined;
    const env = {
      ...process.env,
      ...(transport === 'dgram' && { GWYH_OFFLOAD: 'false' }),
      GWYH_KEYS: `hex:${randomBytes(32).toString('hex')}`,
    };
    const modules = {
      emitter: new URL('./emitter.js', import.meta.url),
      listener: new URL('./listener.js', import.meta.url),
    };
    const host = (broker !== undefined ? brokerHost : emitterHost).address;
    let port = broker?.port ?? 0;
    const start = <Hello>(module: keyof typeof modules, { address, prefix }: Host) => {
      const setup: WorkerSetup = {
        transport: transport === 'dgram' ? 'gwyh' : transport,
        hasNest,
        kind,
        local: address,
        host,
        port,
      };
      return Worker.start<Hello>(modules[module], [JSON.stringify(setup)], { env, prefix });
    };
    let listeners: Worker[] = [];
    const startListeners = async () => {
      listeners = await Promise.all(
        Array.from({ length: size }, async (_, i) => (await start('listener', hosts.at(i)))[0]),
      );
    };
    // Without a broker the listeners look for the emitter.
    const looksForEmitter = broker === undefined;
    if (!looksForEmitter) await startListeners();
    const [emitter, hello] = await start<{ port: number }>('emitter', emitterHost);
    if (looksForEmitter) {
      port = hello.port;
      await startListeners();
    }
    const question: EmitterQuestion = { kind: 'reaches', listeners: size };
    await until(() => emitter.ask<boolean>(question), FORMING_MS, `${size} listeners over ${transport}`);
    return new Cluster(transport, emitter, listeners, broker, kind);
  }

  /** How many listeners there are. */
  get size(): number {
    return this.listeners.length;
  }

  /** @param perSecond as fast as it goes, if left out. */
  async emit(events: number, perSecond?: number): Promise<RunFigures> {
    const run = ++this.run;
    await this.askAll({ kind: 'begin', run, events });
    const cpuBefore = cpuSeconds(this.pids);
    const question: EmitQuestion = { kind: 'emit', run, events, ...(perSecond !== undefined && { perSecond }) };
    const { begunUs, tookUs } = await this.emitter.ask<EmitterReport>(question);
    const expected = this.kind === 'group' ? events : events * this.size;
    const reports = await this.untilSilent(expected);
    const cpu = cpuSeconds(this.pids) - cpuBefore;
    const latenciesUs = reports.flatMap(report => report.latenciesUs);
    const lastOfAllUs = Math.max(...reports.map(({ lastAtUs }) => lastAtUs));
    const receivers = this.kind === 'group' ? [{ received: total(reports), lastAtUs: lastOfAllUs }] : reports;
    return {
      emitPerSecond: (events / tookUs) * 1e6,
      receivedPerSecond: Math.min(
        ...receivers.map(({ received, lastAtUs }) => (received / (lastAtUs - begunUs)) * 1e6),
      ),
      lost: expected - total(reports),
      duplicates: reports.reduce((sum, { duplicates }) => sum + duplicates, 0),
      cpuSecondsPerMillion: (cpu / events) * 1e6,
      latencyMs: { p50: percentile(latenciesUs, 0.5) / 1_000, p99: percentile(latenciesUs, 0.99) / 1_000 },
    };
  }

  /** Memory of one of each kind, MiB; that of the listeners is their mean. */
  residentMib(): { emitter: number; listener: number; broker: number } {
    return {
      emitter: residentMib([this.emitter.pid]),
      listener: residentMib(this.listeners.map(({ pid }) => pid)) / this.listeners.length,
      broker: this.broker === undefined ? 0 : residentMib([this.broker.pid]),
    };
  }

  /** Sums of a counter of gwyh over the listeners, since the start. */
  async counter(name: string): Promise<number> {
    const reports = await this.askAll<ListenerReport>({ kind: 'report' });
    return reports.reduce((sum, { metrics }) => sum + (metrics[name] ?? 0), 0);
  }

  async end(): Promise<void> {
    await Promise.all([this.emitter, ...this.listeners].map(worker => worker.end()));
    await this.broker?.end();
  }

  private get pids(): number[] {
    const pids = [this.emitter, ...this.listeners].map(({ pid }) => pid);
    return this.broker === undefined ? pids : [...pids, this.broker.pid];
  }

  private report(): Promise<ListenerReport[]> {
    return this.askAll<ListenerReport>({ kind: 'report' });
  }

  private async untilSilent(expected: number): Promise<ListenerReport[]> {
    let reports = await this.report();
    let silentSince = performance.now();
    while (total(reports) < expected && performance.now() < silentSince + SILENCE_MS) {
      await pause(50);
      const before = total(reports);
      reports = await this.report();
      if (total(reports) > before) silentSince = performance.now();
    }
    return reports;
  }

  private askAll<Answer>(question: ListenerQuestion): Promise<Answer[]> {
    return Promise.all(this.listeners.map(listener => listener.ask<Answer>(question)));
  }
}

function total(reports: readonly ListenerReport[]): number {
  return reports.reduce((sum, { received }) => sum + received, 0);
}
