import { ThrottledCpu } from '../../nodes/cpu.js';
import { RateLimiter } from './rate-limiter.js';
import { DEFAULTS, type Scenario } from './scenario.js';

/** The listener starts first, and is 10 ms away from the emitters. */
const FAR_LISTENER: Omit<Scenario, 'name'> = {
  ...DEFAULTS,
  listeners: 1,
  geography: { apartMs: 10, zoneOf: host => (host === 0 ? 0 : 1) },
};

const STALLING_LISTENER: Omit<Scenario, 'name'> = {
  ...FAR_LISTENER,
  loss: 0.05,
  events: 600,
  intervalMs: 20,
  createCpu(network, random) {
    const throttled = new ThrottledCpu(network, random);
    return {
      costs: throttled.costs,
      requestTurn(host, turn) {
        if (host === 0) throttled.requestTurn(host, turn);
        else network.schedule(network.now(), turn);
      },
      charge() {},
    };
  },
};

/** Emitters that await their events in a loop share 10 Mbit/s. What the limiter drops shows in the bytes. */
const RATE_LIMITER: Omit<Scenario, 'name'> = {
  ...FAR_LISTENER,
  bytes: 100_000,
  events: 100,
  prepare({ links }) {
    const limiter = new RateLimiter(1_250_000, 64_000);
    links.bottleneckOf = (_from, to) => (to === 0 ? limiter : undefined);
  },
  async load(trial) {
    const { events, emitters } = trial.scenario;
    const loops = trial.emitters.map(async emitter => {
      for (let i = 0; i < events / emitters; i++) await trial.send(emitter);
    });
    await Promise.all(loops);
  },
};

/** Rows in which a sender has to tell random loss from the loss that it causes. */
export const LOSSY_LINKS: Scenario[] = [
  { ...STALLING_LISTENER, name: 'stalling listener, small events', bytes: 200 },
  { ...STALLING_LISTENER, name: 'stalling listener, 200 kB/s', bytes: 4_000 },
  { ...RATE_LIMITER, name: 'rate limiter, one sender' },
  { ...RATE_LIMITER, name: 'rate limiter, four senders', emitters: 4 },
];
