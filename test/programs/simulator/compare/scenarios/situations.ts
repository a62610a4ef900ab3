import type { Instance } from '../../nodes/cluster.js';
import { THREE_REGIONS } from './links.js';
import { atSteadyRate } from './loads.js';
import { DEFAULTS, type Scenario } from './scenario.js';
import { OTHER_PATTERN, patternOf, type Trial } from './trial.js';

type Situation = Partial<Scenario>;

const IMPORT: Situation = { load: 'loop', listeners: 1, bytes: 20_000, events: 4_000 };
const OVERLOAD: Situation = { events: 750, intervalMs: 40, handlerMs: 400, concurrency: 4 };
const RARE: Situation = { listeners: 5, events: 300, intervalMs: 1_000 };
const BATCH: Situation = { load: 'burst', listeners: 2, bytes: 10, events: 3_000 };

const limitUplink = ({ links, emitter }: Trial): void => void (links.of(emitter.host).mbits = 100);

/** Measures small events for the bystanders, while 2 MB are on their way to the listeners. */
const BESIDE_BURST: Situation = {
  bystanders: 2,
  events: 50,
  intervalMs: 20,
  prepare: limitUplink,
  load(trial) {
    for (let i = 0; i < 100; i++) trial.emitter.client.emit(patternOf(0), { text: 'x'.repeat(20_000) });
    return atSteadyRate(trial, () => trial.workload.send(trial.emitter, trial.bystanders, OTHER_PATTERN, ''));
  },
};

/** Measures only the listener whose route to the emitter is bad. All other routes take `othersMs`. */
function badRoute(othersMs: number, delayMs: (trial: Trial) => number): Situation {
  return {
    listeners: 5,
    intervalMs: 200,
    prepare(trial) {
      const pair = [trial.emitter.host, trial.listeners.at(-1)!.host];
      trial.links.route = (from, to) => (pair.includes(from) && pair.includes(to) ? delayMs(trial) : othersMs);
      return trial.cluster.sleep(30_000);
    },
    load: trial => atSteadyRate(trial, () => trial.send(trial.emitter, trial.listeners.slice(-1))),
  };
}

/** Every fourth listener receives only from hosts to which it has sent in the last 20 s. */
function addNats({ links, listeners, cluster }: Trial): void {
  const since = cluster.now;
  const flows = new Map(listeners.filter((_, i) => i % 4 === 3).map(({ host }) => [host, [] as number[]]));
  links.route = (from, to, now) => {
    if (flows.has(from)) flows.get(from)![to] = now;
    return flows.has(to) && now > (flows.get(to)![from] ?? since) + 20_000 ? Infinity : undefined;
  };
}

/** Joins as `nestjs-gwyh watch` does. */
async function addSlowWatcher({ cluster, links }: Trial): Promise<void> {
  const { node, host } = await cluster.start({ name: 'watch', options: { zone: 'gwyh-visitor', subscriptions: 1 } });
  links.of(host).mbits = 1;
  node.onBroadcast(() => undefined);
  await cluster.sleep(3_000);
}

async function emitDuringRestart(trial: Trial): Promise<void> {
  const { cluster, services } = trial;
  await cluster.stop(trial.listeners[0]!);
  const emitter = await cluster.start(services.emitter);
  const restart = cluster.sleep(8_000).then(() => cluster.start(services.listener));
  await Promise.all([atSteadyRate(trial, () => trial.send(emitter)), restart]);
}

async function crashDuringEvent(trial: Trial): Promise<void> {
  const { cluster, emitter } = trial;
  const meter = cluster.meterTraffic();
  void trial.send();
  while (meter().bytes < trial.scenario.bytes / 3) await cluster.sleep(0.5);
  cluster.crash(emitter);
}

/** Script `n` emits to ten groups, and loses the `n`th datagram that is sent to it. */
const SCRIPTS_FOR_GROUPS: Situation = {
  kind: 'group',
  listeners: 0,
  bystanders: 1,
  async prepare({ cluster, workload }) {
    for (let i = 0; i < 20; i++) {
      const name = `worker-${i % 10}`;
      await cluster.start({ name, handlers: [workload.handler(patternOf(i % 10), name)] });
    }
    await cluster.sleep(6_000);
  },
  patterns: 10,
  async load(trial) {
    const { cluster, links, services } = trial;
    for (let lost = 1; lost <= 30; lost++) {
      const script = await cluster.start(services.emitter);
      let received = 0;
      links.route = (_from, to) => (to === script.host && ++received === lost ? Infinity : undefined);
      await Promise.all(Array.from({ length: 10 }, () => trial.send(script)));
      await cluster.stop(script);
      await cluster.sleep(500);
    }
  },
};

const channelOf = ({ node }: Instance, user: number) => node.channel(`user:${String(user).padStart(36, '0')}`);

/** A gateway has a channel for each of 1,000 users. More users connect, and get one message each. */
const CHANNELS: Situation = {
  listeners: 5,
  events: 30,
  prepare({ listeners: [gateway], cluster }) {
    for (let user = 0; user < 1_000; user++) channelOf(gateway!, user).onBroadcast(() => undefined);
    return cluster.sleep(2_000);
  },
  load: trial =>
    atSteadyRate(trial, async i => {
      const { deliveries } = trial.workload;
      const gateway = trial.listeners[0]!;
      channelOf(gateway, 1_000 + i).onBroadcast(() => deliveries.recordArrival(id, gateway));
      await trial.cluster.sleep(25);
      const id = deliveries.expect([gateway]);
      await channelOf(trial.emitter, 1_000 + i).broadcast(Buffer.from('hello'));
    }),
};

const BY_NAME: Record<string, Situation> = {
  'import, 20 ms handler': { ...IMPORT, handlerMs: 20, concurrency: 1 },
  'import, 1.5 s handler': { ...IMPORT, handlerMs: 1_500, concurrency: 50 },
  'overload, 16 listeners': { ...OVERLOAD, listeners: 16 },
  'overload, 17 listeners': { ...OVERLOAD, listeners: 17 },
  'beside a burst to 16': { ...BESIDE_BURST, listeners: 16 },
  'beside a burst to 17': { ...BESIDE_BURST, listeners: 17 },
  'slow watcher': { kind: 'group', bytes: 2_000, events: 1_500, intervalMs: 4, prepare: addSlowWatcher },
  'scripts for ten groups': SCRIPTS_FOR_GROUPS,
  'new emitter, group restarts': { kind: 'group', listeners: 1, bystanders: 2, events: 100, load: emitDuringRestart },
  'crash during 500 kB': { bystanders: 1, bytes: 500_000, prepare: limitUplink, load: crashDuringEvent },
  'lone 200 kB': { load: 'loop', listeners: 1, bytes: 200_000, events: 1 },
  'lone 500 kB, one bystander': { listeners: 16, bystanders: 1, bytes: 500_000, events: 1, prepare: limitUplink },
  'rare events, 2 % loss': { ...RARE, loss: 0.02 },
  'rare invalidations, 2 % loss': { ...RARE, kind: 'cache', loss: 0.02 },
  'first event, 75 ms': { load: 'idle', listeners: 14, geography: THREE_REGIONS, events: 15, intervalMs: 2_000 },
  'first event, NAT': { load: 'idle', listeners: 14, events: 15, intervalMs: 2_000, prepare: addNats },
  'first event, 60 members': {
    listeners: 8,
    bystanders: 51,
    events: 60,
    prepare: ({ cluster }) => cluster.sleep(12_000),
    load: trial => atSteadyRate(trial, i => trial.send(trial.cluster.instances[i])),
  },
  'route is slow': badRoute(10, () => 100),
  'route is cut': badRoute(10, () => Infinity),
  'route loses 30 %': badRoute(0.5, ({ links }) => (links.random.unit() < 0.3 ? Infinity : 0.5)),
  'clean steady rate': { bystanders: 8, events: 500, intervalMs: 20 },
  'batch, one pattern': BATCH,
  'batch, two patterns': { ...BATCH, patterns: 2 },
  'batch, ids in patterns': { ...BATCH, patterns: 'ids' },
  '1,000 channels': CHANNELS,
  'deploy, 65 patterns': { listeners: 29, patterns: 65, events: 1, hasDeploy: true },
};

/** Situations that take more than two values to reach, or a fault of their own. */
export const SITUATIONS: Scenario[] = Object.entries(BY_NAME).map(([name, each]) => ({ ...DEFAULTS, ...each, name }));
