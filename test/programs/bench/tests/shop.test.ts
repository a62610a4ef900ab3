import { describe, expect, it } from 'vitest';
import { Measurement } from '../shop/measurement.js';
import { judge } from '../shop/targets.js';
import { planTurn } from '../shop/workload.js';

const read = product => ({ product, isWrite: false, dueMs: 0 });
const write = product => ({ product, isWrite: true, dueMs: 0 });

/** A request takes 1 ms of CPU. Every read loads, and returns the price from before any write. */
function staleShop() {
  const used = { requests: 0, loads: 0 };
  return {
    cpuSeconds: () => used.requests / 1_000,
    countLoads: async () => used.loads,
    async send({ isWrite }) {
      used.requests++;
      if (!isWrite) used.loads++;
      await new Promise(resolve => setImmediate(resolve));
      return JSON.stringify(isWrite ? 2 : [{ cents: 1 }]);
    },
  };
}

describe('the shop benchmark', () => {
  it('spreads 2 % of writes over all replicas', () => {
    const plan = planTurn();
    const writes = plan.filter(({ isWrite }) => isWrite);
    expect(writes.length / plan.length).toBe(0.02);
    expect(new Set(writes.map(({ replica }) => replica))).toEqual(new Set([0, 1, 2]));
  });

  it("counts CPU time and loads only during a contender's turns", async () => {
    const shop = staleShop();
    const measurement = new Measurement(shop);
    await measurement.takeTurn([read(1), write(2)]);
    await shop.send(read(1));
    await measurement.takeTurn([read(1), read(3)]);
    expect(measurement.figures()).toMatchObject({ cpuUs: 1_000, loadsPerThousand: 750 });
  });

  it('counts a read as stale only if it was sent after the reply to a write', async () => {
    const measurement = new Measurement(staleShop());
    await measurement.takeTurn([write(1), read(1)]);
    await measurement.takeTurn([read(1), read(2)]);
    expect(measurement.figures().staleReads).toBe(1);
  });

  it('fails if a request fails', async () => {
    const measurement = new Measurement({ ...staleShop(), send: () => Promise.reject(new Error('refused')) });
    await expect(measurement.takeTurn([read(1)])).rejects.toThrow('refused');
  });

  it('judges the loads and the latency of distribute against Redis', () => {
    const runs = [{ distribute: { loadsPerThousand: 28, p50Ms: 1 }, redis: { loadsPerThousand: 20, p50Ms: 2 } }];
    expect(judge({ runs })).toMatchObject([
      { measured: 1.4, isMet: false },
      { measured: 0.5, isMet: true },
    ]);
  });

  it('judges the median ratio to each contender that was measured', () => {
    const runs = [10, 12, 30].map(cpuUs => ({ gwyh: { cpuUs }, lru: { cpuUs: 10 } }));
    expect(judge({ runs })).toMatchObject([{ row: 'gwyh / lru-cache', measured: 1.2, isMet: false }]);
  });
});
