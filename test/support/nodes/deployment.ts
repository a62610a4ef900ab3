import { VirtualNetwork } from '../../../lib/testing/index.js';
import { Instance } from './instance.js';

/** Instances that find each other by one DNS name, and the events that they accepted. */
export class Deployment {
  network: VirtualNetwork;
  instances: Instance[] = [];
  events = [];
  /** Called after each step of time. */
  onStep = () => {};
  /** Chooses the pattern of an emit, such as `p1`. Events without one go to every instance. */
  nextPattern = (): string | undefined => undefined;
  private numbers = 0;

  constructor(
    seed: number,
    conditions = {},
    /** The options of every instance, or a function that gives them for a host. */
    private options = {},
    paths = undefined,
  ) {
    this.network = new VirtualNetwork(paths ? { seed, paths } : { seed, conditions });
  }

  get running() {
    return this.instances.filter(instance => instance.isRunning);
  }

  get missed() {
    return this.instances.flatMap(instance => instance.missed);
  }

  get isWhole() {
    const { running } = this;
    return running.every(({ node }) => node.isReady && node.members().length === running.length - 1);
  }

  async add(options = {}) {
    const host = this.network.newAddress();
    const common = typeof this.options === 'function' ? this.options(host) : this.options;
    const instance = new Instance(this.network, host, { peers: ['app.test'], ...common, ...options });
    this.instances.push(instance);
    this.network.names.set(
      'app.test',
      this.running.map(each => each.host),
    );
    await instance.node.start();
    return instance;
  }

  /** Starts so many instances, and waits until they form one cluster. */
  async start(count: number) {
    for (let i = 0; i < count; i++) await this.add();
    if (!(await this.until(() => this.isWhole))) throw new Error('The cluster did not form.');
    return this.running;
  }

  emit(origin: Instance, count = 1, bytes = 40, zones?: string[], pattern = this.nextPattern()) {
    const emittedAt = this.network.now();
    for (let i = 0; i < count; i++) {
      const number = this.numbers++;
      const payload = Buffer.alloc(bytes);
      payload.writeUInt32BE(number);
      payload[4] = Number(pattern?.slice(1) ?? 0);
      const { node } = origin;
      (pattern === undefined ? node.broadcast(payload, { zones }) : node.emitEvent(pattern, payload, { zones })).then(
        () => this.events.push({ number, origin, zones, pattern, at: this.network.now(), emittedAt }),
        () => {},
      );
    }
  }

  async pass(ms: number) {
    await this.until(() => false, ms);
  }

  async until(condition: () => boolean, maxMs = 120_000) {
    const { network } = this;
    const start = network.now();
    await network.run(0);
    while (!condition() && network.now() < start + maxMs) {
      // Promises settle between steps only, and close() polls every 10 ms.
      const stepMs = this.instances.some(each => each.isClosing) ? 10 : network.now() - start < 20_000 ? 50 : 500;
      network.advance(Math.min(stepMs, start + maxMs - network.now()));
      await network.run(0);
      this.onStep();
    }
    return condition();
  }

  /** Pairs of an event and a running instance that should have handled it, and has not. */
  get unhandled() {
    return this.running.flatMap(instance =>
      this.eventsFor(instance)
        .filter(({ number }) => !instance.handledAt.has(number))
        .map(({ number, origin }) => `${instance.host} lacks event ${number} of ${origin.host}`),
    );
  }

  /** The events in its scope that were emitted after it joined. */
  eventsFor(instance: Instance) {
    return this.events.filter(
      ({ origin, emittedAt, zones, pattern }) =>
        origin !== instance &&
        instance.handles(pattern, emittedAt) &&
        emittedAt > instance.joinedAt &&
        (zones?.includes(instance.node.zone) ?? true),
    );
  }
}
