import assert from 'node:assert/strict';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../lib/testing/virtual-network.js';
import { Instance } from './instance.js';

export const KEYS = [`hex:${'5e0c91d7'.repeat(8)}`];

/** Resolves to the instances that were running at the latest `start()`. */
export const DNS_NAME = 'app.test';

export const bytes = (value: unknown = '') => Buffer.from(String(value));
export const text = (payload: Uint8Array) => Buffer.from(payload).toString();

/** Whole nodes on a virtual network, each in a simulated process. The clock stands still between calls. */
export class NodeCluster {
  readonly network: VirtualNetwork;
  readonly instances: Instance[] = [];
  /** In the order of `instances`. */
  readonly nodes: GwyhNode[] = [];
  /** The warnings and errors of all instances. */
  readonly warnings: string[] = [];
  /** The same, and their `missed` events. */
  readonly complaints = [];
  /** Called after each step of `until()`. */
  onStep = () => {};
  /** The default of `pass()`. */
  stepMs: number | undefined;
  /** Runs the promise callbacks after a step of `pass()`, and then what they made due at that instant. */
  endStep = (): Promise<unknown> => this.network.run(0);
  private readonly defaults;
  private readonly createNode;

  /**
   * @param options.defaults gives the node options of a host that a test does not set.
   * @param options.createNode makes the node of an instance from its options.
   */
  constructor(
    seed = 1,
    {
      conditions = undefined,
      paths = undefined,
      defaults = _host => ({}),
      createNode = (options, _instance) => new GwyhNode(options),
    } = {},
  ) {
    this.network = new VirtualNetwork({ seed, conditions, paths });
    this.defaults = defaults;
    this.createNode = createNode;
  }

  get running() {
    return this.instances.filter(instance => instance.isRunning && !instance.node.isClosed);
  }

  get missed() {
    return this.instances.flatMap(instance => instance.missed);
  }

  /** Whether all running instances are ready and know each other. */
  get isWhole() {
    const { running } = this;
    return running.every(({ node }) => node.isReady && node.members().length === running.length - 1);
  }

  // Instances

  /** An instance without a node, and the options for one. By default, its peers are the two latest open nodes. */
  prepare(own = {}) {
    const address = this.network.newAddress();
    const [host, port = 6969] = (own.bind ?? address).split(':');
    const instance = new Instance(this.network, host, Number(port), line => {
      this.warnings.push(line);
      this.complaints.push(line);
    });
    const { network, logger } = instance;
    const latest = this.instances.filter(({ node }) => !node.isClosed).slice(-2);
    const peers = latest.map(({ endpoint }) => `${endpoint.address}:${endpoint.port}`);
    const options = { network, logger, bind: `${host}:${port}`, keys: KEYS, peers, ...this.defaults(host), ...own };
    return { instance, options };
  }

  /** Gives a prepared instance its node, which makes it part of the cluster. */
  attach(instance: Instance, node: GwyhNode) {
    instance.node = node;
    node.on('missed', info => {
      instance.missed.push({ ...info, at: this.network.now() });
      this.complaints.push(info);
    });
    this.instances.push(instance);
    this.nodes.push(node);
    return instance;
  }

  /** Creates an instance without starting its node. */
  createInstance(own = {}) {
    const { instance, options } = this.prepare(own);
    return this.attach(instance, this.createNode(options, instance));
  }

  /** The same for a test that needs only the node. */
  create(options = {}) {
    return this.createInstance(options).node;
  }

  /** Starts an instance, without waiting for its join. */
  async start(options = {}) {
    const instance = this.createInstance(options);
    const hosts = this.running.map(({ host }) => host);
    this.network.names.set(DNS_NAME, hosts);
    await instance.node.start();
    return instance;
  }

  /** Starts nodes, by number or from a list of options, and waits until all know each other. */
  async add(specs: number | object[], setUp = (_node: GwyhNode, _index: number): unknown => undefined) {
    const added: GwyhNode[] = [];
    for (const options of typeof specs === 'number' ? Array.from({ length: specs }, () => ({})) : specs) {
      const node = this.create(options);
      setUp(node, added.push(node) - 1);
      await node.start();
    }
    await this.converge();
    return added;
  }

  // Time

  /** Waits until all know each other, and two seconds more. Promise callbacks run only at the beginning. */
  async converge() {
    const { running, network } = this;
    await network.run(1);
    const isJoined = () => running.every(({ node }) => node.members().length === running.length - 1);
    for (let i = 0; i < 240 && !isJoined(); i++) network.advance(500);
    assert.ok(isJoined(), 'The cluster did not converge.');
    network.advance(2_000);
  }

  /**
   * Lets this much time pass, rounded up to whole steps. Promise callbacks run only between steps, which is much
   * cheaper than `network.run()`. Without `stepMs`, the steps are those of `until()`.
   */
  async pass(ms: number, stepMs = this.stepMs) {
    if (stepMs === undefined) return void (await this.until(() => false, ms));
    const { network } = this;
    for (const end = network.now() + ms; network.now() < end; await this.endStep()) network.advance(stepMs);
  }

  /** Lets time pass in steps of 50 ms, and of 500 ms after 20 s, until the condition holds. Returns whether it does. */
  async until(condition: () => boolean, maxMs = 120_000) {
    const { network } = this;
    const start = network.now();
    await network.run(0);
    while (!condition() && network.now() < start + maxMs) {
      // close() polls every 10 ms.
      const stepMs = this.instances.some(each => each.isClosing) ? 10 : network.now() - start < 20_000 ? 50 : 500;
      network.advance(Math.min(stepMs, start + maxMs - network.now()));
      await network.run(0);
      this.onStep();
    }
    return condition();
  }

  /** Runs until the promise settles. Returns its value or its error. */
  async outcome(promise: Promise<unknown>) {
    const outcomes = [];
    const keep = outcome => outcomes.push(outcome);
    promise.then(keep, keep);
    assert.ok(await this.network.runUntil(() => outcomes.length > 0, 120_000), 'The promise did not settle.');
    return outcomes[0];
  }

  /** For handlers: resolves after this much virtual time, but does not move the clock. */
  sleep(ms: number) {
    return new Promise<void>(resolve => void this.network.schedule(this.network.now() + ms, resolve));
  }

  // Faults of the network

  /** Separates these nodes from the others, in place of any earlier partition. */
  isolate(...nodes: GwyhNode[]) {
    this.network.partition(nodes.map(({ address }) => address.address));
  }

  /** Drops everything between two instances. */
  cut(a: Instance, b: Instance) {
    this.network.block(a.endpoint, b.endpoint);
    this.network.block(b.endpoint, a.endpoint);
  }
}

/** Opens a reply stream and records what it yields. */
export function record(node: GwyhNode, name: string, payload = bytes(), options = {}) {
  const log = { replies: [], ends: [], cancel: () => {} };
  const observer = {
    next: reply => void log.replies.push(text(reply)),
    error: error => void log.ends.push(error.name),
    complete: () => void log.ends.push('complete'),
  };
  log.cancel = node.requestStream(name, payload, observer, options);
  return log;
}
