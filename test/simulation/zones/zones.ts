import {
  createDeployment,
  emitEvents,
  eventsFor,
  unhandledIn,
  waitUntilWhole,
} from '../../support/nodes/deployment.js';
import type { Instance } from '../../support/nodes/instance.js';

export const LOCAL_MS = 0.25;
const MAX_QUEUE_MS = 80;

/** Starts a deployment in zones named `a`, `b` and so on, with a record of what each instance sends to the others. */
export async function startZones(
  sizes: number[],
  { strategy = 'hub-and-spoke', remoteMs = 1, seed = 1, subscriptions = 5, isGossipOnly = false } = {},
) {
  /** Narrow links, bytes per ms: of a host or zone, towards other zones. */
  const rates = new Map<string, number>();
  /** Bytes by sender's host and receiver's zone. */
  const crossed = new Map<string, number>();
  const freeAt = new Map<string, number>();
  const places = new Map<number, { host: string; zone: string }>();

  function placeOf(number: number) {
    if (!places.has(number)) {
      for (const { host, node, endpoint } of deployment.instances)
        places.set(deployment.network.numberOf(endpoint), { host, zone: node.zone });
    }
    return places.get(number);
  }
  function arrival(from: number, to: number, bytes: number, now: number) {
    const [sender, receiver] = [placeOf(from), placeOf(to)];
    if (sender.zone === receiver.zone) return now + LOCAL_MS;
    const narrow = rates.has(sender.host) ? sender.host : sender.zone;
    const start = Math.max(now, freeAt.get(narrow) ?? 0);
    if (start - now > MAX_QUEUE_MS) return Infinity;
    freeAt.set(narrow, start + bytes / (rates.get(narrow) ?? Infinity));
    const key = `${sender.host} ${receiver.zone}`;
    crossed.set(key, (crossed.get(key) ?? 0) + bytes);
    return freeAt.get(narrow) + remoteMs;
  }

  const paths = { arrival, received: (_host, _bytes, now) => now };
  const deployment = createDeployment(seed, {}, { strategy, subscriptions, isGossipOnly }, paths);
  for (const [i, size] of sizes.entries())
    for (let n = 0; n < size; n++) await deployment.start({ zone: 'abcdefgh'[i] });
  await waitUntilWhole(deployment);
  await deployment.pass(10_000);
  return Object.assign(deployment, { rates, crossed });
}

export const inZone = ({ running }, zone: string) => running.filter(({ node }) => node.zone === zone);

/** Emits at a steady rate. */
export async function streamEvents(
  deployment,
  origin: Instance,
  { events, intervalMs = 50, bytes = 1_000, zones = undefined },
) {
  for (let i = 0; i < events; i++) {
    emitEvents(deployment, origin, 1, bytes, zones);
    await deployment.pass(intervalMs);
  }
}

/** Runs `work`. Returns the bytes that entered the zone meanwhile, and the instance that sent most of them. */
export async function trafficInto({ instances, crossed }, zone: string, work: () => Promise<unknown>) {
  crossed.clear();
  await work();
  const sent = ({ host }: Instance) => crossed.get(`${host} ${zone}`) ?? 0;
  const [hub] = instances.toSorted((a, b) => sent(b) - sent(a));
  return { hub, bytes: instances.reduce((sum, instance) => sum + sent(instance), 0) };
}

export function sever(deployment, some: Instance[], others: Instance[]) {
  for (const a of some) for (const b of others) deployment.cut(a, b);
}

/** The longest time from an emit to its handler, ms. */
export function worstLatencyMs(deployment) {
  const latencies = deployment.running.flatMap(instance =>
    eventsFor(deployment, instance).map(
      ({ number, emittedAt }) => (instance.handledAt.get(number) ?? Infinity) - emittedAt,
    ),
  );
  return latencies.reduce((a, b) => Math.max(a, b), 0);
}

function isOrdered({ handled }) {
  const latest = new Map();
  return handled.every(({ number, origin }) => number > (latest.get(origin) ?? -1) && latest.set(origin, number));
}

/** Losses, alarms and events out of order at the running instances. */
export function faultsIn(deployment) {
  const { running } = deployment;
  return [
    ...unhandledIn(deployment).slice(0, 3),
    ...running.flatMap(({ host, missed }) => missed.map(({ reason }) => `${host} raised missed: ${reason}`)),
    ...running.filter(instance => !isOrdered(instance)).map(({ host }) => `${host} is out of order`),
  ];
}
