import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createDeployment, emitEvents, listenTo, startInstances } from '../../support/nodes/deployment.js';
import { Oracle } from './oracle.js';
import { RandomZones } from './random-zones.js';
import { SlowLinks } from './slow-links.js';

/** The first has so many listeners that large clusters gossip it, and the last has few. */
const PATTERNS = ['p1', 'p2', 'p3', 'p4', 'p5'];

/**
 * Runs 2 to 50 nodes at 0 to 30 % loss through three rounds of overlapping faults of 1 s to 30 min.
 * `isZoned` spreads them over 2 to 5 zones, and adds restricted events and faults of hubs.
 * `hasPatterns` gives them different and changing patterns. `OldNode` is the class of the last release, which some of the
 * first nodes then run.
 * `hasSlowLinks` puts some of up to 24 nodes behind links of 0.5 to 2 Mbit/s, and overloads them. One round follows, which
 * meets their backlog.
 */
export async function runRandomFaults(
  seed: number,
  { isZoned = false, hasPatterns = false, hasSlowLinks = false, OldNode = undefined } = {},
) {
  const random = new SeededRandom(seed);
  const pick = list => list[random.below(list.length)];
  const logUniform = (min: number, max: number) => Math.round(min * (max / min) ** random.unit());
  const size = logUniform(2, hasSlowLinks ? 24 : 50);
  const conditions = { loss: pick([0, 0.02, 0.1, 0.2, 0.3]), latencyMs: pick([0.3, 2, 30]), jitterMs: pick([0, 3]) };
  const zones = isZoned ? new RandomZones(random, seed) : undefined;
  const links = hasSlowLinks
    ? new SlowLinks(seed, logUniform(62_500, 250_000), { ...conditions, bufferMs: pick([30, 100, 300]) })
    : undefined;
  const somePatterns = () => PATTERNS.filter((_, i) => random.unit() < 0.9 ** (1 + 4 * i));
  const optionsOf = (host: string) => {
    const isOld = OldNode !== undefined && deployment.instances.length < size && random.unit() < 0.3;
    const own = isOld ? { Node: OldNode } : hasPatterns && random.unit() < 0.9 ? { patterns: somePatterns() } : {};
    return { ...zones?.options(host), ...own };
  };
  const deployment = createDeployment(seed, zones?.conditions(conditions) ?? conditions, optionsOf, links);
  if (hasPatterns) deployment.nextPattern = () => pick(PATTERNS);
  const oracle = new Oracle(deployment);
  const { network } = deployment;
  const log = [`${size} nodes, ${JSON.stringify(conditions)} ${zones ?? ''}`];
  const awake = () => deployment.running.filter(instance => !instance.isStalled);
  const some = () => [pick(awake()), ...awake().filter(() => random.unit() < 0.3)];

  const faults = {
    cut: () => network.partition(some().map(({ host }) => host)),
    isolate: instance => network.partition([instance.host]),
    deafen: instance => deployment.running.forEach(other => network.block(other.endpoint, instance.endpoint)),
    mute: instance => deployment.running.forEach(other => network.block(instance.endpoint, other.endpoint)),
    oneWay: instance => some().forEach(other => network.block(other.endpoint, instance.endpoint)),
    stall: instance => awake().length > 1 && instance.stall(),
    ...zones?.faults(deployment, awake),
  };
  const activities = {
    emit: instance => emitEvents(deployment, instance),
    emitMany: () => some().forEach(instance => emitEvents(deployment, instance, 1 + random.below(3))),
    emitScoped: instance => emitEvents(deployment, instance, 1, 40, [pick(['default', 'other'])]),
    emitLarge: instance => emitEvents(deployment, instance, 1, logUniform(1_500, 100_000)),
    emitMixed(instance) {
      for (let i = 2 + random.below(20); i > 0; i--) emitEvents(deployment, instance, 1, logUniform(10, 20_000));
    },
    burst: instance => emitEvents(deployment, instance, logUniform(10, 3_000)),
    join: async () =>
      emitEvents(deployment, await deployment.start({ zone: pick(['default', 'other']) }), random.below(3)),
    crash: instance => awake().length > 2 && instance.crash(),
    leave(instance) {
      emitEvents(deployment, instance);
      if (awake().length > 2) instance.close();
    },
    async job() {
      const job = await deployment.start();
      emitEvents(deployment, job, 1 + random.below(5));
      job.close();
    },
    ...(hasPatterns && {
      changePatterns(instance) {
        const origin = pick(awake());
        emitEvents(deployment, origin, 2);
        if (instance.patterns !== undefined) listenTo(instance, somePatterns());
        return deployment
          .pass(1)
          .then(() => PATTERNS.forEach(name => emitEvents(deployment, origin, 1, 40, undefined, name)));
      },
    }),
    ...zones?.activities(deployment, awake, logUniform),
  };
  async function perform(actions) {
    const [name, instance] = [pick(Object.keys(actions)), pick(awake())];
    log.push(`${network.now()} ${name} ${instance.host}`);
    await actions[name](instance);
  }
  async function work(ms: number) {
    const start = network.now();
    const times = Array.from({ length: 2 + random.below(5) }, () => random.below(ms)).sort((a, b) => a - b);
    for (const time of times) {
      await deployment.pass(start + time - network.now());
      await perform(activities);
    }
    await deployment.pass(start + ms - network.now());
  }
  async function overloadSlowLink() {
    const slow = some();
    for (const instance of slow) links.limit(deployment, instance);
    const emitter = pick([slow[0], pick(awake())]);
    const load = { ratio: pick([0.5, 1.5, 3]), ms: logUniform(5_000, 15_000), bytes: logUniform(1_000, 40_000) };
    log.push(`${links.bytesPerSecond} bytes/s for ${slow.map(({ host }) => host).join()}`);
    log.push(`${network.now()} overload ${emitter.host} ${JSON.stringify(load)}`);
    await links.load(deployment, emitter, load);
  }

  await startInstances(deployment, size);
  if (hasSlowLinks) await overloadSlowLink();
  for (let round = 0; round < (hasSlowLinks ? 1 : 3); round++) {
    await work(logUniform(100, 40_000));
    for (let count = 1 + random.below(2); count > 0; count--) await perform(faults);
    // Long faults in large clusters take most of the run time, so only every tenth seed has them.
    const mayBeLong = round === 1 && (size <= 8 || seed % 10 === 0);
    await work(mayBeLong ? logUniform(20_000, 1_800_000) : logUniform(1_000, 90_000));
    log.push(`${network.now()} heal`);
    network.heal();
    for (const instance of deployment.running) instance.resume();
    if (random.unit() < 0.5) await deployment.pass(25_000);
  }
  const hasHealed = await deployment.until(() => deployment.isWhole);
  await deployment.pass(20_000);
  return { deployment, log, violations: [...(hasHealed ? [] : ['The cluster did not heal']), ...oracle.violations()] };
}
