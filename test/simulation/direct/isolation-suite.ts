import { expect, it } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';

const FAULT_MS = 12_000;

/** Each makes one listener bad. It may return a function to call at each step, with the time that has passed. */
const FAULTS = {
  stopped: bad => void bad.stall(),
  killed: bad => void bad.crash(),
  'cut off': (bad, { network }) => void network.partition([bad.host]),
  'stalling in spells': bad => ms => (ms % 600 < 550 ? bad.stall() : bad.resume()),
  'slow handlers': bad => void (bad.handlerMs = 500),
  'stuck handlers': bad => void (bad.handlerMs = 1e6),
  'slow link': bad => void (bad.mbit = 0.2),
};

export function testIsolation(seeds: number[]) {
  it.each(seeds)('one bad listener delays no other, and no emit takes over 1.5 s, seed %i', async seed => {
    const random = new SeededRandom(seed);
    const pick = list => list[random.below(list.length)];
    const latencyMs = pick([0.25, 2, 10]);
    const hosts = createSwitch(seed, latencyMs);
    const emitter = await addHost(hosts, {}, { maxSendQueueBytes: pick([2 ** 21, 2 ** 27]) });
    const listeners = [];
    for (let count = 2 + random.below(4); count > 0; count--) {
      const a = (_data, host) => (host.handlerMs ? hosts.sleep(host.handlerMs) : undefined);
      listeners.push(await addHost(hosts, { a }, { server: { concurrency: 10 } }));
    }
    const otherService = await addHost(hosts, { b: null });
    await joinAll(hosts);
    const [perStep, bytes] = [1 + random.below(4), pick([0, 500, 2_000])];
    let id = 0;
    async function emitFor(ms: number, onStep) {
      for (let passed = 0; passed < ms; passed += 10) {
        onStep?.(passed);
        for (let i = 0; i < perStep; i++, id++) for (const pattern of 'ab') void emitter.emit(pattern, id, bytes);
        await hosts.pass(10, 10);
      }
    }
    await emitFor(2_000, undefined);
    const [bad, ...healthy] = [...listeners, otherService];
    const [before, fault] = [id, pick(Object.keys(FAULTS))];
    await emitFor(FAULT_MS, FAULTS[fault](bad, hosts));
    await hosts.pass(2_000, 50);
    for (const { ids, got, missed } of healthy) {
      expect([ids(), missed], `${fault}`).toEqual([upTo(id), []]);
      const delays = got.slice(before).map(({ delayMs }) => delayMs);
      expect(delays.toSorted((a, b) => a - b)[Math.floor(0.99 * delays.length)], `${fault}`).toBeLessThan(
        3 * latencyMs + 10,
      );
    }
    expect(emitter.longestEmitMs, `${fault}`).toBeLessThan(1_500);
  });

  it.each(seeds)('nothing hangs when handlers await emits to each other, seed %i', async seed => {
    const random = new SeededRandom(seed);
    const hosts = createSwitch(seed);
    const [services, concurrency, fanOut] = [2 + random.below(3), 1 + random.below(10), 2 + random.below(20)];
    const total = 2_000;
    const ring = [];
    for (const service of upTo(services)) {
      async function visit({ id }) {
        await hosts.sleep(1);
        for (let child = fanOut * id + 1; child <= fanOut * (id + 1) && child < total; child++)
          await ring[service].emit(`visit.${(service + 1) % services}`, child);
      }
      ring.push(await addHost(hosts, { [`visit.${service}`]: visit }, { server: { concurrency } }));
    }
    await joinAll(hosts);
    void ring[0].emit('visit.1', 0);
    const handled = () => ring.flatMap(host => host.ids());
    for (let ms = 0; ms < 20_000 && handled().length < total; ms += 200) await hosts.pass(200, 1);
    expect(handled().toSorted((a, b) => a - b)).toEqual(upTo(total));
  });
}
