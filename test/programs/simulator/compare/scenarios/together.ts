import { CachedTable, keyOf } from './cached-table.js';
import { atSteadyRate } from './loads.js';
import { DEFAULTS, type Scenario } from './scenario.js';
import { deployDuringSlowJobs } from './slow-jobs.js';

/** A gateway invalidates 1,000 keys a second, and makes 500 requests a second to instances that have no cache. */
const CACHE_BESIDE_REQUESTS: Scenario = {
  ...DEFAULTS,
  name: 'together: cache beside requests',
  kind: 'request',
  emitters: 2,
  listeners: 20,
  caches: ['emitter'],
  events: 1_000,
  intervalMs: 2,
  async load(trial) {
    const { cluster, emitter } = trial;
    const table = await CachedTable.warm(trial.emitters);
    await atSteadyRate(trial, i =>
      Promise.all([table.update(emitter, i % 50), emitter.cache!.invalidate(keyOf('order', i)), trial.send()]),
    );
    await cluster.sleep(500);
    await table.readAll();
    return table.figures;
  },
};

/** An import invalidates 5,000 products and one user, and then emits an event to a service that caches only users. */
const BULK_INVALIDATION: Scenario = {
  ...DEFAULTS,
  name: 'together: bulk invalidation before an event',
  emitters: 17,
  caches: ['emitter', 'listener'],
  events: 2,
  async load(trial) {
    const { cluster, emitter, scenario } = trial;
    const table = await CachedTable.warm(trial.listeners);
    for (let batch = 0; batch < scenario.events; batch++) {
      const keys = Array.from({ length: 5_000 }, (_, i) => keyOf('product', 5_000 * batch + i));
      await Promise.all([...keys.map(key => emitter.cache!.invalidate(key)), table.update(emitter, batch)]);
      await trial.send();
      await cluster.sleep(1_500);
      await table.readAll();
    }
    return table.figures;
  },
};

/** Each instance changes a row and makes a request once a second. Retransmission bridges a partition of 10 s. */
const SHORT_OUTAGE: Scenario = {
  ...DEFAULTS,
  name: 'together: short outage',
  kind: 'request',
  emitters: 0,
  listeners: 20,
  caches: ['listener'],
  events: 440,
  async load(trial) {
    const { cluster, links, listeners } = trial;
    const table = await CachedTable.warm(listeners);
    const cutAt = cluster.now + 2_000;
    const isCut = (now: number): boolean => now >= cutAt && now < cutAt + 10_000;
    links.route = (from, to, now) => (isCut(now) && from % 2 !== to % 2 ? Infinity : undefined);
    await atSteadyRate(trial, i => {
      const row = i % listeners.length;
      return Promise.all([table.update(listeners[row]!, row), trial.send(listeners[row])]);
    });
    await cluster.sleep(1_000);
    await table.readAll();
    return table.figures;
  },
};

/** The events need a fiftieth of the emitter's link. A copy for each replica would need more than all of it. */
const THIN_LINK: Scenario = {
  ...DEFAULTS,
  name: 'together: large service behind a thin link',
  listeners: 66,
  bystanders: 68,
  bytes: 1_000,
  events: 75,
  intervalMs: 40,
  geography: { zoneOf: host => (host < 66 + 68 ? 0 : 1), apartMs: 20 },
  prepare(trial) {
    trial.links.of(trial.emitter.host).mbits = 10;
    // Rare events go directly, so the emitter first has to see the rate.
    return atSteadyRate(trial, () => trial.send(trial.emitter, []));
  },
};

const SLOW_JOBS: Scenario = {
  ...DEFAULTS,
  name: 'together: deploy during slow jobs',
  kind: 'group',
  emitters: 0,
  listeners: 0,
  events: 15,
  handlerMs: 5_000,
  load: deployDuringSlowJobs,
};

/** Rows in which one feature can move a cost to another. */
export const TOGETHER: Scenario[] = [CACHE_BESIDE_REQUESTS, BULK_INVALIDATION, SHORT_OUTAGE, THIN_LINK, SLOW_JOBS];
