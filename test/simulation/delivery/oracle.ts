import { eventsFor, undeliveredBy } from '../../support/nodes/deployment.js';
import type { Instance } from '../../support/nodes/instance.js';
import type { NodeCluster } from '../../support/nodes/node-cluster.js';

const PROMISED_MS = 15_000;

/**
 * Judges the delivery promise by the injected faults and by what applications saw. It reads no state of the engine.
 * Two instances are connected while both run, datagrams pass both ways, and each lists the other as a member.
 */
export class Oracle {
  /** For each instance and each other one, the periods in which they were connected. */
  private periods = new Map<Instance, Map<Instance, { from: number; to: number }[]>>();
  private observedAt = -Infinity;

  constructor(private deployment: NodeCluster) {
    deployment.onStep = () => {
      if (deployment.network.now() - this.observedAt >= 200) this.observe();
    };
  }

  violations() {
    return this.deployment.instances.flatMap(instance => [
      ...(instance.duplicates > 0 ? [`${instance.host} handled ${instance.duplicates} events twice`] : []),
      ...this.outOfScope(instance),
      ...this.outOfOrder(instance),
      ...this.unreportedByReceiver(instance),
      ...this.unreportedBySender(instance),
    ]);
  }

  private observe() {
    const { network, running } = this.deployment;
    const now = network.now();
    const reaches = (a: Instance, b: Instance) =>
      !a.isStalled &&
      a.members.has(b.node.id) &&
      network.isConnected(a.endpoint, b.endpoint) &&
      !network.isBlocked(a.endpoint, b.endpoint);
    for (const [i, a] of running.entries()) {
      for (const b of running.slice(0, i)) {
        if (!reaches(a, b) || !reaches(b, a)) continue;
        const periods = this.periodsOf(a, b);
        if (periods.at(-1)?.to === this.observedAt) periods.at(-1).to = now;
        else periods.push({ from: now, to: now });
      }
    }
    this.observedAt = now;
  }

  private periodsOf(a: Instance, b: Instance) {
    if (a.host > b.host) return this.periodsOf(b, a);
    if (!this.periods.has(a)) this.periods.set(a, new Map());
    if (!this.periods.get(a).has(b)) this.periods.get(a).set(b, []);
    return this.periods.get(a).get(b);
  }

  /** When the instance handled the event, or was told that it missed something of that origin. */
  private resolvedAt(instance: Instance, { number, origin, emittedAt }) {
    const told = instance.missed.find(
      info => info.at >= emittedAt && (info.origin?.id ?? origin.node.id) === origin.node.id,
    );
    return Math.min(instance.handledAt.get(number) ?? Infinity, told?.at ?? Infinity);
  }

  private outOfScope({ host, node, handledAt }: Instance) {
    const foreign = this.deployment.events.find(
      ({ number, zones }) => zones?.includes(node.zone) === false && handledAt.has(number),
    );
    return foreign === undefined ? [] : [`${host} handled event ${foreign.number}, which is for other zones`];
  }

  /** Each event follows the earlier ones of its origin, or else a `missed` that was raised after they were emitted. */
  private outOfOrder(instance: Instance) {
    const expected = new Map<string, object[]>();
    for (const event of eventsFor(this.deployment, instance).toSorted((a, b) => b.number - a.number)) {
      if (!expected.has(event.origin.node.id)) expected.set(event.origin.node.id, []);
      expected.get(event.origin.node.id).push(event);
    }
    const latest = new Map<string, number>();
    for (const { number, origin, missed } of instance.handled) {
      if (number < latest.get(origin)) return [`${instance.host} handled event ${number} after ${latest.get(origin)}`];
      latest.set(origin, number);
      for (const events = expected.get(origin) ?? []; events.at(-1)?.number <= number;) {
        const event = events.pop();
        const isReported = instance.missed
          .slice(0, missed)
          .some(info => info.at >= event.emittedAt && (info.origin?.id ?? origin) === origin);
        if (event.number < number && !isReported) {
          return [`${instance.host} handled event ${number} before it reported the loss of ${event.number}`];
        }
      }
    }
    return [];
  }

  private unreportedByReceiver(instance: Instance) {
    for (const event of eventsFor(this.deployment, instance)) {
      const resolvedAt = this.resolvedAt(instance, event);
      if (resolvedAt - event.at <= PROMISED_MS) continue;
      for (const holder of this.deployment.instances) {
        const heldAt = holder === event.origin ? event.at : (holder.handledAt.get(event.number) ?? Infinity);
        for (const { from, to } of this.periodsOf(instance, holder)) {
          const deadline = Math.max(from, heldAt) + PROMISED_MS;
          if (deadline > to || resolvedAt <= deadline) continue;
          return [
            `${instance.host} resolved event ${event.number} (${event.origin.host}, at ${event.at}) at ${resolvedAt}, ` +
              `due at ${deadline} through ${holder.host}`,
          ];
        }
      }
    }
    return [];
  }

  private unreportedBySender(sender: Instance) {
    if (!sender.isClosed) return [];
    const { events, instances } = this.deployment;
    // With `zones`, a peer can hold an event without showing it to the application.
    const vanished = events.filter(
      event =>
        event.origin === sender &&
        event.zones === undefined &&
        event.pattern === undefined &&
        instances.every(other => other === sender || this.resolvedAt(other, event) === Infinity),
    );
    if (vanished.length <= undeliveredBy(sender)) return [];
    return [`${sender.host} reported ${undeliveredBy(sender)} of ${vanished.length} events that reached no instance`];
  }
}
