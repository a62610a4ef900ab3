import { once } from 'node:events';
import { join } from 'node:path';
import { monotonicMs, pause } from '../../support/processes/clock.js';
import { freePorts } from '../../support/processes/free-ports.js';
import { Worker } from '../../support/processes/worker.js';
import type { Figure } from './limit.js';
import type { ServiceHost } from './service-host.js';

const SERVICE_HOST = new URL('./service-host.js', import.meta.url);
const MEBIBYTE = 1_048_576;
const TTL_MS = 120_000;
const LIMIT = 5;
const SESSIONS = 200;
const PRODUCTS = 2_000;
const WARM_UP_MS = 60_000;
const MAX_PAUSE_MS = 25_000;
const MAX_MS_BETWEEN_FAULTS = 12_000;

/** The others close their sessions with a replica that is silent for long. It counts alone until it has new ones. */
const LONG_PAUSE_MS = 15_000;
const RECONNECT_MS = 2_000;

/** A node keeps a departed emitter's events for ten minutes. */
const IDLE_MS = 780_000;

/** After a crash, the store's tombstones and the records of departed members stay for an hour. */
const MAX_GROWTH_MIB = 3;

export interface ServiceSoakOptions {
  readonly processes: number;
  readonly ms: number;
  /** Where to write the survivor's heap, before and after. */
  readonly snapshotFolder?: string;
}

interface Replica {
  readonly worker: Worker<ServiceHost>;
  readonly url: string;
  /** The load balancer waits for these before it takes the replica out. */
  readonly requests: Set<Promise<unknown>>;
}

/** A service answers requests through kills, pauses and deploys. Its first replica survives, and must free its memory. */
export function serviceSoak(options: ServiceSoakOptions, tell: (text: string) => void): Promise<Figure[]> {
  return new ServiceSoak(options, tell).run();
}

class ServiceSoak {
  private readonly replicas: Replica[] = [];
  private readonly serving = new Set<Replica>();
  private readonly sessions = new Map<number, { version?: number; writtenAt: number }>();
  private readonly counts = { faults: 0, requests: 0, failed: 0, wrongReads: 0, wrongLimits: 0, slowestMs: 0 };
  private ports: number[] = [];
  private lastId = 0;
  private reconnectedAt = 0;

  constructor(
    private readonly options: ServiceSoakOptions,
    private readonly tell: (text: string) => void,
  ) {}

  async run(): Promise<Figure[]> {
    try {
      this.ports = await freePorts(this.options.processes);
      for (const place of this.ports.keys()) await this.start(place);
      await this.serveUntil(monotonicMs() + WARM_UP_MS);
      const before = await this.retainedAfter(TTL_MS + 65_000, 'before');
      this.tell(`faults for ${this.options.ms / 1_000} s`);
      const end = monotonicMs() + this.options.ms;
      await Promise.all([this.serveUntil(end), repeatUntil(end, () => this.causeFault())]);
      const busy = await this.retainedAfter(0, 'busy');
      const after = await this.retainedAfter(IDLE_MS, 'after');
      const { faults, requests, failed, wrongReads, wrongLimits, slowestMs } = this.counts;
      return [
        { name: 'service: kills, pauses and deploys', value: faults, unit: '' },
        { name: 'service: requests', value: requests, unit: '' },
        { name: 'service: slowest request', value: slowestMs, unit: 'ms' },
        { name: 'service: failed requests', value: failed, unit: '', most: 0 },
        { name: 'service: wrong sessions', value: wrongReads, unit: '', most: 0 },
        { name: 'service: callers with another limit', value: wrongLimits, unit: '', most: 0 },
        { name: "service: a survivor's memory before", value: before, unit: 'MiB' },
        { name: 'service: at the end of the faults', value: busy, unit: 'MiB' },
        { name: 'service: after a quiet time', value: after, unit: 'MiB', most: before + MAX_GROWTH_MIB },
      ];
    } finally {
      await Promise.all(this.replicas.map(({ worker }) => worker.kill()));
    }
  }

  private async start(place: number): Promise<void> {
    const worker = Worker.start<ServiceHost>(SERVICE_HOST);
    const options = { port: this.ports[place]!, seedPorts: this.ports.slice(0, 2), ttlMs: TTL_MS, limit: LIMIT };
    this.replicas[place] = { worker, url: await worker.ask('start', options), requests: new Set() };
    this.serving.add(this.replicas[place]);
  }

  /** In MiB. Tables drop what has expired when they are used, so a few requests come first. */
  private async retainedAfter(idleMs: number, name: string): Promise<number> {
    const { worker } = this.replicas[0]!;
    this.tell(`quiet for ${idleMs / 1_000} s`);
    await pause(idleMs);
    await this.serveUntil(monotonicMs() + 1_000);
    const mebibytes = (await worker.ask('retainedBytes')) / MEBIBYTE;
    this.tell(`${name}: ${mebibytes.toFixed(1)} MiB`);
    const { snapshotFolder } = this.options;
    if (snapshotFolder) await worker.ask('writeHeapSnapshot', join(snapshotFolder, `${name}.heapsnapshot`));
    return mebibytes;
  }

  private async causeFault(): Promise<void> {
    await pause(below(MAX_MS_BETWEEN_FAULTS));
    const place = 1 + below(this.replicas.length - 1);
    const replica = this.replicas[place]!;
    const { worker } = replica;
    const fault = ['pause', 'kill', 'deploy'][this.counts.faults++ % 3];
    this.serving.delete(replica);
    await Promise.allSettled(replica.requests);
    this.tell(`${fault} of replica ${place}`);
    if (fault === 'pause') {
      const pauseMs = below(MAX_PAUSE_MS);
      worker.stop();
      await pause(pauseMs);
      await worker.resume();
      if (pauseMs > LONG_PAUSE_MS) this.reconnectedAt = monotonicMs() + RECONNECT_MS;
      this.serving.add(replica);
      return;
    }
    worker.child.kill(fault === 'kill' ? 'SIGKILL' : 'SIGTERM');
    await once(worker.child, 'exit');
    await this.start(place);
  }

  private async serveUntil(end: number): Promise<void> {
    const users = [() => this.useSession(), () => this.exhaustLimit(), () => this.browse()];
    await Promise.all(users.map(user => repeatUntil(end, () => user().then(() => pause(below(100))))));
  }

  /** One user makes all requests for sessions, so each read has only one right answer. */
  private async useSession(): Promise<void> {
    const id = below(SESSIONS);
    const writtenAt = monotonicMs();
    const version = below(4) === 0 ? undefined : ++this.lastId;
    if (version === undefined) await this.request('DELETE', `sessions/${id}`);
    else await this.request('PUT', `sessions/${id}`, { version });
    this.sessions.set(id, { version, writtenAt });
    for (const each of [id, below(SESSIONS)]) {
      const expected = this.sessions.get(each);
      const reply = await this.request('GET', `sessions/${each}`);
      if (expected === undefined || monotonicMs() - expected.writtenAt > TTL_MS) continue;
      if (reply === undefined || JSON.parse(reply.body).version === expected.version) continue;
      this.counts.wrongReads++;
      this.tell(`session ${each} is ${reply.body}, and not version ${expected.version}`);
    }
  }

  private async exhaustLimit(): Promise<void> {
    const path = `limited/${++this.lastId}`;
    const startedAt = monotonicMs();
    const replies = [];
    for (let i = 0; i < LIMIT + 2; i++) replies.push(await this.request('GET', path));
    const admitted = replies.filter(reply => reply?.status === 200).length;
    if (admitted === LIMIT || (admitted > LIMIT && startedAt < this.reconnectedAt)) return;
    this.counts.wrongLimits++;
    this.tell(`${path} has admitted ${admitted} requests: ${replies.map(reply => reply?.summary).join('; ')}`);
  }

  private async browse(): Promise<void> {
    await this.request('GET', `pages/${below(PRODUCTS)}`);
    await this.request(below(10) === 0 ? 'PUT' : 'GET', `products/${below(PRODUCTS)}`);
  }

  /** Goes to any replica that serves. Undefined if it fails. */
  private async request(method: string, path: string, body?: object) {
    const replica = [...this.serving][below(this.serving.size)]!;
    const startedAt = monotonicMs();
    const init = { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    const reply = fetch(`${replica.url}/${path}`, init).then(async response => {
      if (!response.ok && response.status !== 429) throw new Error(`Status ${response.status}`);
      const remaining = response.headers.get('x-ratelimit-remaining') ?? 'none';
      const ms = Math.round(monotonicMs() - startedAt);
      const summary = `replica ${this.replicas.indexOf(replica)}, ${ms} ms, ${remaining} remaining`;
      return { status: response.status, body: await response.text(), summary };
    });
    replica.requests.add(reply);
    this.counts.requests++;
    try {
      return await reply;
    } catch (error) {
      this.counts.failed++;
      this.tell(`${method} ${path} has failed: ${String(error)}`);
      return undefined;
    } finally {
      replica.requests.delete(reply);
      this.counts.slowestMs = Math.max(this.counts.slowestMs, monotonicMs() - startedAt);
    }
  }
}

async function repeatUntil(end: number, step: () => Promise<void>): Promise<void> {
  while (monotonicMs() < end) await step();
}

function below(limit: number): number {
  return Math.floor(limit * Math.random());
}
