import type { GwyhCache } from '../../../../lib/cache/index.js';
import type { GwyhClientProxy, GwyhLogger, GwyhNode, GwyhNodeOptions, GwyhServer } from '../../../../lib/index.js';
import type { PathModel, VirtualNetwork } from '../../../../lib/testing/index.js';
import type { Cpu } from './cpu.js';
import { EventLoop } from './event-loop.js';
import type { Library } from './library.js';

const KEYS = [`hex:${'9c1d7e42'.repeat(8)}`];
const PORT = 6969;
const SEED_NAME = 'seeds.test';

export interface Handler {
  readonly pattern: string;
  readonly queue?: string;
  readonly isRequest?: boolean;
  handle(data: { id: number }, instance: Instance): unknown;
}

export interface Service {
  readonly name: string;
  readonly handlers?: readonly Handler[];
  readonly concurrency?: number;
  readonly hasCache?: boolean;
  readonly distributes?: boolean;
  readonly options?: ConstructorParameters<typeof GwyhNode>[0];
}

/** What `GwyhModule` and `GwyhCacheModule` create in an application. */
export interface Instance {
  /** Its number in the path model. */
  readonly host: number;
  readonly address: string;
  readonly service: Service;
  readonly node: GwyhNode;
  readonly client: GwyhClientProxy;
  readonly server: GwyhServer;
  readonly cache: GwyhCache | undefined;
  /** Only in a cluster with a `cpu`. */
  readonly eventLoop: EventLoop | undefined;
  hasJoined: boolean;
  hasCrashed?: boolean;
  /** Whether its Nest application has closed. */
  hasExited?: boolean;
  /** When it last raised `missed`. */
  missedAt: number;
  /** When it began to close, or `Infinity`. */
  stoppedAt: number;
}

export interface Traffic {
  /** UDP payload. */
  bytes: number;
  datagrams: number;
}

/** Whole nodes on a virtual network. Uses only the public API of the last release. */
export class Cluster {
  readonly network: VirtualNetwork;
  /** By host number. Includes those that have stopped. */
  readonly instances: Instance[] = [];
  readonly warnings: string[] = [];
  /** Instances that start while this is set run only when it lets them. */
  cpu: Cpu | undefined;
  private readonly crashed = new Set<string>();
  private readonly sent: Traffic = { bytes: 0, datagrams: 0 };

  constructor(
    readonly library: Library,
    private readonly paths: PathModel & { zoneOf(host: number): number },
    seed: number,
  ) {
    this.network = new library.VirtualNetwork({ seed, paths });
    this.network.onDatagram = (from, _to, { length }) => {
      if (this.crashed.has(from.address)) return;
      this.sent.bytes += length;
      this.sent.datagrams++;
    };
  }

  get now(): number {
    return this.network.now();
  }

  sleep(ms: number): Promise<void> {
    return new Promise(resolve => this.network.schedule(this.now + ms, () => resolve()));
  }

  /** Returns a function that gives what all nodes have sent since this call. */
  meterTraffic(): () => Traffic {
    const { bytes, datagrams } = this.sent;
    return () => ({ bytes: this.sent.bytes - bytes, datagrams: this.sent.datagrams - datagrams });
  }

  /** The instances that have joined and have not begun to close, oldest first. */
  running(service?: Service): Instance[] {
    return this.instances.filter(
      each => each.hasJoined && each.stoppedAt === Infinity && (service === undefined || each.service === service),
    );
  }

  /** The sum of a metric over the instances that have not crashed. */
  total(metric: 'groupEventsLost' | 'broadcastsUndelivered'): number {
    return this.instances
      .filter(each => !each.hasCrashed)
      .reduce((sum, { node }) => sum + (node.metrics()[metric] ?? 0), 0);
  }

  hostOf(address: string): number {
    return this.network.numberOf({ address, port: PORT });
  }

  /** The options with which a node joins this cluster. */
  nodeOptions(service: string, address: string): GwyhNodeOptions & { logger: GwyhLogger } {
    const { network } = this;
    const host = this.hostOf(address);
    const warn = (text: unknown): void => {
      if (!this.crashed.has(address)) this.warnings.push(String(text));
    };
    return {
      network,
      logger: { log() {}, warn, error: warn },
      keys: KEYS,
      bind: `${address}:${PORT}`,
      peers: [`${SEED_NAME}:${PORT}`],
      service,
      // The figures are about the network, and every release must do the same work.
      deliverToSelf: false,
      zone: `zone-${this.paths.zoneOf(host)}`,
    };
  }

  /** Starts an instance at a new address, without waiting for it to join. */
  async start(service: Service): Promise<Instance> {
    const { library, network } = this;
    const address = network.newAddress();
    const host = this.hostOf(address);
    const options = this.nodeOptions(service.name, address);
    const { logger } = options;
    const eventLoop = this.cpu && new EventLoop(network, this.cpu, host);
    const node = new library.GwyhNode({ ...options, network: eventLoop?.network ?? network, ...service.options });
    const instance: Instance = {
      host,
      address,
      service,
      node,
      client: new library.GwyhClientProxy(node, { logger, requests: true }),
      server: new library.GwyhServer(node, {
        logger,
        requests: true,
        wildcards: true,
        concurrency: service.concurrency,
      }),
      cache: service.hasCache ? new library.GwyhCache(node, { logger, ttlMs: 3_600_000 }) : undefined,
      eventLoop,
      hasJoined: false,
      missedAt: -Infinity,
      stoppedAt: Infinity,
    };
    for (const { pattern, queue, isRequest, handle } of service.handlers ?? []) {
      instance.server.addHandler(pattern, async data => handle(data, instance), !isRequest, { queue });
    }
    this.add(instance);
    await new Promise<void>((resolve, reject) => instance.server.listen(error => (error ? reject(error) : resolve())));
    return instance;
  }

  /** Adds an instance that has not joined yet. */
  add(instance: Instance): void {
    instance.node.on('ready', () => (instance.hasJoined = true));
    instance.node.on('missed', () => (instance.missedAt = this.now));
    this.instances.push(instance);
    this.publishSeeds();
  }

  /** Closes in the order of `GwyhModule`. */
  async stop(instance: Instance): Promise<void> {
    instance.stoppedAt = this.now;
    this.publishSeeds();
    await instance.server.close();
    await instance.client.close();
    await instance.node.close();
  }

  /** Cuts an instance off for good. Nobody sees its log or its metrics any more. */
  crash(instance: Instance): void {
    instance.stoppedAt = Math.min(instance.stoppedAt, this.now);
    instance.hasCrashed = true;
    this.crashed.add(instance.address);
    this.network.partition(...this.instances.filter(each => each.hasCrashed).map(each => [each.address]));
  }

  /** One step of a rolling deploy: the old instance stops once its successor is ready. */
  async replace(instance: Instance): Promise<void> {
    const { node } = await this.start(instance.service);
    await node.ready();
    await this.stop(instance);
  }

  private publishSeeds(): void {
    const addresses = this.instances.filter(each => each.stoppedAt === Infinity).map(each => each.address);
    this.network.names.set(SEED_NAME, addresses.slice(0, 3));
  }
}
