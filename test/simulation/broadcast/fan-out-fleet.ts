import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createDeployment, emitEvents, unhandledIn, waitUntilWhole } from '../../support/nodes/deployment.js';

export const NEAR = { latencyMs: 0.3, jitterMs: 0.05 };

/** Fewer datagrams for a delivery than this are a fan-out, and more than `FLOODED` are a flood. Heartbeats count too. */
export const FANNED_OUT = 1.5;
export const FLOODED = 4;

/**
 * Replicas that all emit and listen. A test can replace `conditions` at any time.
 * @param optionsOf gives the node options of the replica with that number.
 */
export async function startFleet({
  size = 24,
  seed = 1,
  conditions = () => NEAR,
  paths = undefined,
  optionsOf = _index => ({}),
} = {}) {
  const random = new SeededRandom(seed);
  const fleet = Object.assign(
    createDeployment(seed, (from, to) => fleet.conditions(from, to), {}, paths),
    { conditions, run, startReplica, floodReasons, faults, delaysOf },
  );
  const { network } = fleet;

  function startReplica() {
    return fleet.start(optionsOf(fleet.instances.length, network));
  }

  /** Emits at random times from random replicas. Returns the events, and the datagrams for each delivery. */
  async function run(seconds, eventsPerSecond = 12, emitters = fleet.running) {
    const first = fleet.events.length;
    const { sent } = network.counts;
    for (const end = network.now() + 1_000 * seconds; network.now() < end;) {
      emitEvents(fleet, emitters[random.below(emitters.length)]);
      await network.run(0);
      network.advance((-1_000 * Math.log(1 - random.unit())) / eventsPerSecond);
    }
    const events = fleet.events.slice(first);
    return { events, datagrams: (network.counts.sent - sent) / events.length / (fleet.running.length - 1) };
  }

  /** How long the events took to the running replicas that had joined, in ascending order, ms. */
  function delaysOf(events) {
    const delays = events.flatMap(({ number, origin, emittedAt }) =>
      fleet.running
        .filter(instance => instance !== origin && instance.joinedAt < emittedAt)
        .map(({ handledAt }) => (handledAt.get(number) ?? Infinity) - emittedAt),
    );
    return delays.sort((a, b) => a - b);
  }

  function floodReasons(instances = fleet.running) {
    return floodReasonsOf(instances.map(({ node }) => node));
  }

  /** Waits for the repairs, and lists what was lost, doubled, swapped or reported as missed. */
  async function faults() {
    await fleet.pass(3_000, 500);
    const found = unhandledIn(fleet);
    for (const { host, handled, missed } of fleet.running) {
      const last = new Map();
      for (const { origin, number } of handled) {
        if (number <= last.get(origin)) found.push(`${host} has handled event ${number} twice or too late`);
        last.set(origin, number);
      }
      found.push(...missed.map(({ reason }) => `${host} has raised "missed" (${reason})`));
    }
    return found;
  }

  for (let i = 0; i < size; i++) await startReplica();
  await waitUntilWhole(fleet);
  await fleet.pass(6_000, 500);
  return fleet;
}

/** A fleet whose origins have opened their sessions, and whose links know that. */
export async function startWarmFleet(options = {}) {
  const fleet = await startFleet(options);
  await fleet.run(14);
  return fleet;
}

/** What the nodes' metrics name, each reason once. */
export function floodReasonsOf(nodes) {
  const metrics = nodes.flatMap(node => Object.entries(node.metrics()));
  const names = metrics.filter(([name, value]) => name.startsWith('flooding.') && value === 1);
  return [...new Set(names.map(([name]) => name.slice('flooding.'.length)))];
}
