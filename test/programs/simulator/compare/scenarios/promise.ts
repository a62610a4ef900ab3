import { Bottleneck } from './bottleneck.js';
import { atSteadyRate } from './loads.js';
import { DEFAULTS, type Scenario } from './scenario.js';

const PROMISED_MS = 15_000;

/** For 12 s, the emitter offers three times what its link of 1 Mbit/s carries. */
const SLOW_LINK: Scenario = {
  ...DEFAULTS,
  name: 'promise: overloaded slow link',
  listeners: 1,
  bytes: 4_000,
  events: 1_125,
  intervalMs: 12_000 / 1_125,
  async load(trial) {
    const { cluster, links, emitter, workload } = trial;
    const uplink = new Bottleneck(125_000, 100);
    links.bottleneckOf = from => (from === emitter.host ? uplink : undefined);
    let silentlyLate = 0;
    await atSteadyRate(trial, async i => {
      const sentAt = cluster.now;
      await trial.send();
      await cluster.sleep(PROMISED_MS);
      // Events arrive in order.
      const isHandled = workload.deliveries.count > i;
      if (!isHandled && trial.listeners[0]!.missedAt < sentAt) silentlyLate++;
    });
    return { silentlyLate };
  },
};

/** Each instance emits an event a second to all others, and the cluster is split into halves for 10 s. */
const SPLIT: Scenario = {
  ...DEFAULTS,
  name: 'promise: split of ten emitters',
  emitters: 0,
  listeners: 10,
  events: 180,
  intervalMs: 100,
  load(trial) {
    const { cluster, links, listeners } = trial;
    const cutAt = cluster.now + 2_000;
    const isCut = (now: number): boolean => now >= cutAt && now < cutAt + 10_000;
    links.route = (from, to, now) => (isCut(now) && from % 2 !== to % 2 ? Infinity : undefined);
    return atSteadyRate(trial, i => trial.send(listeners[i % listeners.length]));
  },
};

export const PROMISE = [SLOW_LINK, SPLIT];
