import { heldBytes } from '../held-bytes.js';
import { runInVirtualTime } from '../nodes/clock.js';
import { Cluster, type Instance, type Service } from '../nodes/cluster.js';
import type { Library } from '../nodes/library.js';
import { type Kind, Workload } from '../nodes/workload.js';
import { CLUSTER_DEFAULTS } from '../options.js';
import { type Percentiles, percentilesOf, rounded, roundedPercentiles } from '../percentiles.js';
import { REGIONS } from '../regions.js';
import { World } from '../world.js';
import type { SystemOptions } from './command-line.js';
import type { CostFigures, KindFigures, ScaleResult, SystemResult } from './result.js';

export const REPLICAS = 10;
export const PATTERNS = 65;
export const MESSAGES = 100;
export const CRASHES = 3;

/** In `runScale()`, one in so many nodes is a replica of the large service. */
export const NODES_PER_REPLICA = 8;
export const SMALL_SERVICES = 19;
export const INVALIDATIONS = 10;

const KINDS: readonly Kind[] = ['plain', 'group', 'request', 'cache'];
const TEXT = 'x'.repeat(200);
const TIMEOUT_MS = 120_000;
const WAVE_INTERVAL_MS = 2_000;

/** The messages of one kind in one phase. */
interface Stream {
  readonly kind: Kind;
  readonly topic: string;
  readonly workload: Workload;
  sent: number;
}

/** Services with replicas. The first service sends, and the last one listens and is deployed. */
export class System {
  private readonly cluster: Cluster;
  private readonly steady: Stream[];
  private readonly deploying: Stream[];
  private readonly services: Service[];
  private readonly first: Stream;
  private readonly failures: string[] = [];
  private idleBytesPerMs = 0;
  private falseDowns = 0;

  constructor(
    library: Library,
    private readonly options: SystemOptions,
  ) {
    const { nodes, zones, loss, seed } = options;
    const { uplinkMbits } = CLUSTER_DEFAULTS;
    const world = new World({ regions: REGIONS.slice(0, zones), nodes: nodes + REPLICAS + 1, loss, uplinkMbits, seed });
    this.cluster = new Cluster(library, world, seed);
    const streamsOf = (phase: string): Stream[] =>
      KINDS.map(kind => ({ kind, topic: `${phase}.${kind}`, workload: new Workload(this.cluster, kind), sent: 0 }));
    this.steady = streamsOf('steady');
    this.deploying = streamsOf('deploy');
    this.first = streamsOf('first')[0]!;
    this.services = Array.from({ length: Math.max(2, Math.ceil(nodes / REPLICAS)) }, (_, i) => this.defineService(i));
  }

  run(onPhase: (name: string) => void): Promise<SystemResult> {
    const phase = <T>(name: string, run: () => T): T => (onPhase(name), run());
    const bytesBefore = heldBytes();
    return runInVirtualTime(this.cluster.network, async () => ({
      scenario: 'system',
      ...this.options,
      join: await phase('joining', () => this.join()),
      idle: await phase('idle', () => this.stayIdle(bytesBefore)),
      messages: await phase('messages', () => this.sendEachKind()),
      replacementBytes: await phase('replacing one instance', () => this.replaceOne()),
      deploy: await phase('rolling deploy', () => this.deploy()),
      downMs: await phase('crashes', () => this.crashSome()),
      falseDowns: this.falseDowns,
      cpuSeconds: Math.round(process.cpuUsage().user / 1e6),
      failures: this.failures,
    }));
  }

  runReplacement(): Promise<Pick<SystemResult, 'idle' | 'replacementBytes' | 'failures'>> {
    const bytesBefore = heldBytes();
    return runInVirtualTime(this.cluster.network, async () => {
      await this.join();
      return {
        idle: await this.stayIdle(bytesBefore),
        replacementBytes: await this.replaceOne(),
        failures: this.failures,
      };
    });
  }

  /** One instance sends to a large service and to all caches, and is replaced while its last events are recent. */
  runScale(onPhase: (name: string) => void, wave = Infinity): Promise<ScaleResult> {
    const { cluster, services, options } = this;
    const phase = <T>(name: string, run: () => T): T => (onPhase(name), run());
    const steady = (kind: Kind): Stream => this.steady.find(each => each.kind === kind)!;
    const replicas = Math.ceil(options.nodes / NODES_PER_REPLICA);
    const bytesBefore = heldBytes();
    return runInVirtualTime(cluster.network, async () => {
      await phase('joining', () => this.joinByService(replicas, wave, onPhase));
      const emitter = cluster.running(services[0]).at(-1)!;
      const replace = async (): Promise<void> => {
        await cluster.replace(emitter);
        await cluster.sleep(10_000);
      };
      return {
        scenario: 'scale',
        ...options,
        replicas,
        idle: await phase('idle', () => this.stayIdle(bytesBefore)),
        invalidation: await phase('invalidations', () => this.costOf(steady('cache'), emitter, INVALIDATIONS)),
        firstEvent: await phase('first event', () => this.costOf(this.first, emitter, 1)),
        event: await phase('events', () => this.costOf(steady('plain'), emitter, MESSAGES)),
        replacementBytesPerNode: rounded((await phase('replacement', () => this.bytesOf(replace))) / options.nodes),
        cpuSeconds: Math.round(process.cpuUsage().user / 1e6),
        failures: this.failures,
      };
    });
  }

  private get listeners(): Instance[] {
    return this.cluster.running(this.services.at(-1));
  }

  private defineService(index: number): Service {
    const name = `service-${index}`;
    const handlers = [...this.steady, ...this.deploying, this.first]
      .filter(({ kind }) => kind !== 'cache')
      .map(({ topic, workload }) => workload.handler(`${name}.${topic}`, name));
    while (handlers.length < PATTERNS)
      handlers.push({ pattern: `${name}.entity-${handlers.length}.updated`, handle() {} });
    return { name, handlers, hasCache: true };
  }

  /** Starts one replica of each service, and then the others, `wave` at a time. */
  private async joinByService(replicas: number, wave: number, onPhase: (name: string) => void): Promise<void> {
    const { cluster, services } = this;
    const { nodes } = this.options;
    const small = services.slice(0, Math.min(SMALL_SERVICES, services.length - 1));
    const large = services.at(-1)!;
    for (const service of [...small, large]) await cluster.start(service);
    await cluster.sleep(3_000);
    const others = Array.from({ length: replicas - 1 }, () => large);
    for (let i = small.length; i < nodes - replicas; i++) others.push(small[i % small.length]!);
    for (const service of others) {
      if (cluster.instances.length % wave === 0) {
        await cluster.sleep(WAVE_INTERVAL_MS);
        onPhase(`${cluster.instances.length} nodes have started`);
      }
      await cluster.start(service);
    }
    await cluster.sleep(5_000);
    await this.waitForMembers();
  }

  private waitForMembers(): Promise<void> {
    const knowsAll = ({ node }: Instance): boolean =>
      node.members().filter(({ id }) => id !== node.id).length === this.options.nodes - 1;
    return this.waitForAll(knowsAll, 'a node does not list all members');
  }

  private async join(): Promise<SystemResult['join']> {
    const { cluster, services } = this;
    const { nodes } = this.options;
    const readyAt = new Float64Array(nodes);
    const starts = Array.from({ length: nodes }, async (_, i) => {
      const { node } = await cluster.start(services[Math.floor((i * services.length) / nodes)]!);
      node.on('down', ({ id }) => this.recordDown(cluster.instances[i]!, id));
      await node.ready({ timeoutMs: TIMEOUT_MS });
      readyAt[i] = cluster.now;
    });
    await Promise.all(starts);
    await this.waitForMembers();
    return { readyMs: roundedPercentiles(percentilesOf(readyAt)), convergedMs: rounded(cluster.now) };
  }

  private async stayIdle(bytesBefore: number): Promise<SystemResult['idle']> {
    const { cluster } = this;
    const { nodes } = this.options;
    const seconds = 30;
    await cluster.sleep(60_000);
    const meter = cluster.meterTraffic();
    await cluster.sleep(1_000 * seconds);
    const { bytes, datagrams } = meter();
    this.idleBytesPerMs = bytes / seconds / 1_000;
    return {
      bytesPerSecond: rounded(bytes / seconds / nodes),
      datagramsPerSecond: rounded(datagrams / seconds / nodes),
      memoryBytes: Math.round((heldBytes() - bytesBefore) / nodes),
    };
  }

  private async sendEachKind(): Promise<SystemResult['messages']> {
    const rows: SystemResult['messages'][number][] = [];
    for (const stream of this.steady) {
      const bytes = await this.bytesOf(() => this.sendWhile(stream, 50, () => stream.sent < MESSAGES));
      rows.push({ ...this.figuresOf(stream), bytesPerMessage: Math.round(bytes / MESSAGES) });
    }
    return rows;
  }

  private async costOf(stream: Stream, sender: Instance, count: number): Promise<CostFigures> {
    const bytes = await this.bytesOf(() => this.sendWhile(stream, 50, () => stream.sent < count, [sender]));
    return { ...this.figuresOf(stream), bytesPerNode: rounded(bytes / count / this.options.nodes) };
  }

  private async replaceOne(): Promise<number> {
    await this.cluster.sleep(5_000);
    return this.bytesOf(async () => {
      await this.cluster.replace(this.listeners[0]!);
      await this.cluster.sleep(10_000);
    });
  }

  private async deploy(): Promise<KindFigures[]> {
    let isDeploying = true;
    const loads = this.deploying.map(each => this.sendWhile(each, each.kind === 'cache' ? 500 : 50, () => isDeploying));
    for (const instance of this.listeners) {
      await this.cluster.sleep(1_000);
      await this.cluster.replace(instance);
    }
    isDeploying = false;
    await Promise.all(loads);
    return this.deploying.map(stream => this.figuresOf(stream));
  }

  private async crashSome(): Promise<Percentiles> {
    const { cluster } = this;
    const times: number[] = [];
    await cluster.sleep(3_000);
    for (const victim of this.listeners.slice(0, CRASHES)) {
      const aware = new Set<Instance>();
      for (const each of cluster.running()) each.node.on('down', ({ id }) => id === victim.node.id && aware.add(each));
      cluster.crash(victim);
      await this.waitForAll(each => aware.has(each), 'a node did not report a crash');
      times.push(cluster.now - victim.stoppedAt);
    }
    return roundedPercentiles(percentilesOf(Float64Array.from(times)));
  }

  private async sendWhile(
    stream: Stream,
    intervalMs: number,
    condition: () => boolean,
    senders = this.cluster.running(this.services[0]),
  ): Promise<void> {
    const { cluster, services } = this;
    const pattern = `${services.at(-1)!.name}.${stream.topic}`;
    while (condition()) {
      const listeners = stream.kind === 'cache' ? cluster.running() : this.listeners;
      void stream.workload.send(senders[stream.sent++ % senders.length]!, listeners, pattern, TEXT);
      await cluster.sleep(intervalMs);
    }
    await stream.workload.drain();
  }

  private figuresOf({ kind, topic, workload }: Stream): KindFigures {
    const { lost, lostSilently, p50Ms, p99Ms } = workload.figures();
    if (lostSilently > 0) this.failures.push(`${lostSilently} deliveries of ${topic} were lost silently`);
    return {
      kind,
      delivered: workload.deliveries.count,
      lost,
      lostSilently,
      p50Ms: rounded(p50Ms),
      p99Ms: rounded(p99Ms),
    };
  }

  /** What the cluster sends during `action`, beyond its idle traffic. */
  private async bytesOf(action: () => Promise<void>): Promise<number> {
    const startedAt = this.cluster.now;
    const meter = this.cluster.meterTraffic();
    await action();
    return Math.round(meter().bytes - this.idleBytesPerMs * (this.cluster.now - startedAt));
  }

  private async waitForAll(condition: (instance: Instance) => boolean, failure: string): Promise<void> {
    const deadline = this.cluster.now + TIMEOUT_MS;
    for (const instance of this.cluster.running()) {
      while (!condition(instance)) {
        if (this.cluster.now > deadline) return void this.failures.push(failure);
        await this.cluster.sleep(10);
      }
    }
  }

  private recordDown(observer: Instance, id: string): void {
    if (observer.stoppedAt < Infinity || !this.cluster.running().some(({ node }) => node.id === id)) return;
    if (this.falseDowns++ === 0) this.failures.push('a running node was reported down');
  }
}
