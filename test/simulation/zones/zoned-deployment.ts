import { Deployment } from '../../support/nodes/deployment.js';
import type { Instance } from '../../support/nodes/instance.js';

export const LOCAL_MS = 0.25;
const MAX_QUEUE_MS = 80;

const isOrdered = ({ handled }: Instance) => {
  const latest = new Map();
  return handled.every(({ number, origin }) => number > (latest.get(origin) ?? -1) && latest.set(origin, number));
};

/** Instances in zones named `a`, `b` and so on, with a record of what each sends to the other zones. */
export class ZonedDeployment extends Deployment {
  /** Narrow links, bytes per ms: of a host or zone, towards other zones. */
  rates = new Map<string, number>();
  /** Bytes by sender's host and receiver's zone. */
  private crossed = new Map<string, number>();
  private hosts = new Map<number, { host: string; zone: string }>();
  private freeAt = new Map<string, number>();

  static async start(
    sizes: number[],
    { strategy = 'hub-and-spoke', remoteMs = 1, seed = 1, subscriptions = 5, isGossipOnly = false } = {},
  ) {
    const paths = {
      arrival: (...args) => deployment.arrival(remoteMs, ...args),
      received: (_host, _bytes, now) => now,
    };
    const deployment = new ZonedDeployment(seed, undefined, { strategy, subscriptions, isGossipOnly }, paths);
    for (const [i, size] of sizes.entries())
      for (let n = 0; n < size; n++) await deployment.add({ zone: 'abcdefgh'[i] });
    if (!(await deployment.until(() => deployment.isWhole))) throw new Error('The cluster did not form.');
    await deployment.pass(10_000);
    return deployment;
  }

  inZone(zone: string) {
    return this.running.filter(({ node }) => node.zone === zone);
  }

  /** Emits at a steady rate. */
  async stream(origin: Instance, { events, intervalMs = 50, bytes = 1_000, zones = undefined }) {
    for (let i = 0; i < events; i++) {
      this.emit(origin, 1, bytes, zones);
      await this.pass(intervalMs);
    }
  }

  /** Runs `work`. Returns the bytes that entered the zone meanwhile, and the instance that sent most of them. */
  async trafficInto(zone: string, work: () => Promise<unknown>) {
    this.crossed.clear();
    await work();
    const sent = ({ host }: Instance) => this.crossed.get(`${host} ${zone}`) ?? 0;
    const [hub] = this.instances.toSorted((a, b) => sent(b) - sent(a));
    return { hub, bytes: this.instances.reduce((sum, instance) => sum + sent(instance), 0) };
  }

  sever(some: Instance[], others: Instance[]) {
    for (const a of some) {
      for (const b of others) {
        this.network.block(a.endpoint, b.endpoint);
        this.network.block(b.endpoint, a.endpoint);
      }
    }
  }

  /** The longest time from an emit to its handler, ms. */
  get worstLatencyMs() {
    const latencies = this.running.flatMap(instance =>
      this.eventsFor(instance).map(({ number, emittedAt }) => (instance.handledAt.get(number) ?? Infinity) - emittedAt),
    );
    return latencies.reduce((a, b) => Math.max(a, b), 0);
  }

  /** Losses, alarms and events out of order at the running instances. */
  get faults() {
    return [
      ...this.unhandled.slice(0, 3),
      ...this.running.flatMap(({ host, missed }) => missed.map(({ reason }) => `${host} raised missed: ${reason}`)),
      ...this.running.filter(instance => !isOrdered(instance)).map(({ host }) => `${host} is out of order`),
    ];
  }

  private arrival(remoteMs: number, from: number, to: number, bytes: number, now: number) {
    const [sender, receiver] = [this.hostOf(from), this.hostOf(to)];
    if (sender.zone === receiver.zone) return now + LOCAL_MS;
    const narrow = this.rates.has(sender.host) ? sender.host : sender.zone;
    const start = Math.max(now, this.freeAt.get(narrow) ?? 0);
    if (start - now > MAX_QUEUE_MS) return Infinity;
    this.freeAt.set(narrow, start + bytes / (this.rates.get(narrow) ?? Infinity));
    const key = `${sender.host} ${receiver.zone}`;
    this.crossed.set(key, (this.crossed.get(key) ?? 0) + bytes);
    return this.freeAt.get(narrow) + remoteMs;
  }

  private hostOf(number: number) {
    if (!this.hosts.has(number)) {
      for (const { host, node, endpoint } of this.instances)
        this.hosts.set(this.network.numberOf(endpoint), { host, zone: node.zone });
    }
    return this.hosts.get(number);
  }
}
