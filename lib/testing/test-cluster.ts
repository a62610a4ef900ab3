import type { DynamicModule, INestApplicationContext, Type } from '@nestjs/common';
import { GwyhNode, type GwyhNodeOptionsInput } from '../runtime/index.js';
import {
  fallbackScopes,
  type HandlerActivity,
  integer,
  type NodeScope,
  nodeScope,
  resolveSettings,
  setTimeout,
  wallClock,
} from '../runtime/internal.js';
import { RunningNetwork } from './running-network.js';
import type { VirtualNetwork, VirtualNetworkOptions } from './virtual-network.js';

/** Not a secret: it lets each node have an address of its own on the virtual network. */
const KEY = `hex:${'0123456789abcdef'.repeat(4)}`;

const SILENT = { log() {}, warn() {}, error() {} };

/** Virtual ms without a handled event after which retransmissions count as finished. */
const QUIET_MS = 3_000;

/** Virtual ms after which `settle()` gives up. Covers the reconnect backoff after a partition. */
const MAX_SETTLE_MS = 300_000;

/** What the cluster needs of a Nest application, microservice or testing module. */
export interface TestApplication {
  /** Runs the lifecycle hooks that start the application. */
  init(): Promise<unknown>;
  /** Runs the shutdown hooks. */
  close(): Promise<unknown>;
}

/**
 * Options of `createTestCluster()`.
 *
 * @publicApi
 */
export interface TestClusterOptions extends VirtualNetworkOptions {
  /** Node options that override those of the application with this index, such as its `zone`. */
  readonly nodeOptions?: (index: number) => GwyhNodeOptionsInput;
}

/**
 * Starts `size` applications on a private virtual network and waits until they have joined. Their `network`, `bind`,
 * `advertise`, `peers` and `keys` are replaced, so they cannot reach any other process.
 *
 * @param app The root module, or a function that creates one application.
 * @publicApi
 */
export async function createTestCluster<App extends TestApplication = INestApplicationContext>(
  size: number,
  app: Type | DynamicModule | ((index: number) => App | Promise<App>),
  options: TestClusterOptions = {},
): Promise<TestCluster<App>> {
  const count = integer(1, 1_000)(size, 'size');
  const cluster = new TestCluster<App>(isModule(app) ? () => createContext<App>(app) : app, options);
  try {
    // Together, because an application may wait for a peer while it starts.
    await allFinished(Array.from({ length: count }, () => cluster.add()));
    await cluster.settle();
  } catch (error) {
    await cluster.close().catch(() => undefined);
    throw error;
  }
  return cluster;
}

/**
 * The applications of {@link createTestCluster}. Its clock runs by itself until {@link close}.
 *
 * @publicApi
 */
export class TestCluster<App extends TestApplication = INestApplicationContext> {
  /** By index, including stopped applications. */
  readonly apps: App[] = [];

  private readonly running: RunningNetwork;
  private readonly hosts: { node: GwyhNode; address: string; index: number | undefined }[] = [];
  private readonly handlers: HandlerActivity[] = [];
  private readonly open = new Set<App>();
  private readonly fallbackScope = this.scopeOf(undefined);
  private nextIndex = 0;

  /** @internal */
  constructor(
    private readonly create: (index: number) => App | Promise<App>,
    private readonly options: TestClusterOptions,
  ) {
    this.running = new RunningNetwork(options);
    this.running.start();
    fallbackScopes.add(this.fallbackScope);
  }

  /** Changes the conditions, or skips time with `network.run(ms)`. */
  get network(): VirtualNetwork {
    return this.running;
  }

  /** Starts one more application. */
  add(): Promise<App> {
    const index = this.nextIndex;
    this.nextIndex++;
    return nodeScope.run(this.scopeOf(index), async () => {
      const app = await this.create(index);
      this.apps[index] = app;
      this.open.add(app);
      await app.init();
      return app;
    });
  }

  /**
   * Skips time until each node sees exactly the members it can reach, events have arrived and their handlers have
   * finished, including further `attempts`.
   *
   * @param options.timeoutMs Rejects if handlers keep running for this many real milliseconds. Default: 4,000.
   */
  async settle({ timeoutMs = 4_000 }: { timeoutMs?: number } = {}): Promise<void> {
    const { network, handlers } = this;
    const isBusy = (): boolean => handlers.some(each => each.hasPendingEvents);
    const handled = (): number => handlers.reduce((sum, each) => sum + (each.metrics?.().eventsHandled ?? 0), 0);
    const isRetrying = (): boolean =>
      this.hosts.some(({ node }) => node.isRunning && node.metrics().groupEventsInBackoff! > 0);
    const giveUpAt = network.now() + MAX_SETTLE_MS;
    while (network.now() < giveUpAt) {
      const deadline = wallClock() + timeoutMs;
      while (isBusy()) {
        if (wallClock() > deadline) {
          throw new Error(`Event handlers are still running after ${timeoutMs} ms. Pass a longer "timeoutMs".`);
        }
        await new Promise(resolve => void setTimeout(resolve, 1));
      }
      const wasConverged = this.isConverged() && !isRetrying();
      const before = handled();
      if (!(await network.runUntil(isBusy, QUIET_MS)) && wasConverged && handled() === before) return;
    }
    const cause = this.isConverged() ? 'events keep arriving' : 'the nodes disagree on membership';
    throw new Error(`The cluster has not settled in ${MAX_SETTLE_MS} virtual ms: ${cause}. Use network.run(ms).`);
  }

  /** Splits the network into groups, replacing any earlier split. Unlisted applications form one more group. */
  partition(...groups: readonly (readonly App[])[]): void {
    const addressesOf = (app: App): string[] => {
      const index = this.indexOf(app);
      return this.hosts.filter(host => host.index === index).map(host => host.address);
    };
    this.network.partition(...groups.map(group => group.flatMap(addressesOf)));
  }

  /** Ends the partition. */
  heal(): void {
    this.network.heal();
  }

  /** Shuts one application down gracefully. */
  async stop(app: App): Promise<void> {
    this.indexOf(app);
    if (this.open.delete(app)) await app.close();
  }

  /** Shuts all applications down and stops the clock. Rejects with the first error of a shutdown hook. */
  async close(): Promise<void> {
    const closing = allFinished([...this.open].map(app => this.stop(app))).finally(() =>
      allFinished(this.hosts.map(host => host.node.close())),
    );
    try {
      await this.network.until(closing, Infinity);
    } finally {
      fallbackScopes.delete(this.fallbackScope);
      this.running.stop();
    }
  }

  private indexOf(app: App): number {
    const index = this.apps.indexOf(app);
    if (index < 0) throw new TypeError('The application is not part of this cluster. Pass an element of cluster.apps.');
    return index;
  }

  private scopeOf(index: number | undefined): NodeScope {
    return { createNode: options => this.createNode(options, index), watch: each => this.handlers.push(each) };
  }

  private createNode(own: GwyhNodeOptionsInput, index: number | undefined): GwyhNode {
    const { network, hosts } = this;
    const options = { ...own, ...(index !== undefined && this.options.nodeOptions?.(index)) };
    const address = network.newAddress();
    const isolated = { ...options, network, bind: address, advertise: address, peers: [], keys: [KEY] };
    const { cluster } = resolveSettings({ ...isolated, logger: SILENT }, process.env);
    const peers = hosts.filter(({ node }) => node.cluster === cluster && !node.isClosed).map(host => host.address);
    const node = new GwyhNode({ ...isolated, peers });
    hosts.push({ node, address, index });
    return node;
  }

  private isConverged(): boolean {
    const nodes = this.hosts.map(host => host.node).filter(node => node.isRunning);
    return nodes.every(node => {
      const reachable = nodes.filter(
        other =>
          other !== node && other.cluster === node.cluster && this.network.isConnected(node.address, other.address),
      );
      const members = node.members();
      return (
        members.length === reachable.length &&
        members.every(({ id, state }) => state === 'up' && reachable.some(other => other.id === id))
      );
    });
  }
}

/** Only a class has a read-only `prototype`. */
function isModule(app: unknown): app is Type | DynamicModule {
  return typeof app !== 'function' || Object.getOwnPropertyDescriptor(app, 'prototype')?.writable === false;
}

async function createContext<App>(module: Type | DynamicModule): Promise<App> {
  // Loaded on demand: `VirtualNetwork` is also used without Nest.
  const { NestFactory } = await import('@nestjs/core');
  const app = await NestFactory.createApplicationContext(module, { abortOnError: false, logger: ['error', 'warn'] });
  return app as TestApplication as App;
}

/** Like `Promise.all()`, but rejects only after all have settled. */
async function allFinished(promises: Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(promises);
  await Promise.all(promises);
}
