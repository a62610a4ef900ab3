import { expect, it } from 'vitest';
import { testShortages } from '../../../simulation/congestion/cpu-shortage-suite.js';
import { startQuotaFleet } from '../../../support/nodes/quota-fleet.js';

testShortages([{ replicas: 17 }, { replicas: 32, bystanders: 34 }]);

it('cold replicas with little CPU to spare deliver most events within a second, a minute after a severe shortage', async () => {
  const { run, shareWithin, missed } = await startQuotaFleet({ replicas: 32, bystanders: 34, isCold: true });
  const during = await run(60, 0.5);
  await run(60, 2.8);
  const after = await run(20, 2.8);
  await run(10);
  expect(shareWithin(after.events, 1_000)).toBeGreaterThan(0.5);
  expect(shareWithin(after.events, Infinity)).toBe(1);
  const unreported = during.events.flatMap(event =>
    missed.filter((ofHost, host) => host !== event.host && !event.delays.has(host) && !(ofHost.at(-1)?.at > event.at)),
  );
  expect(unreported).toEqual([]);
});
