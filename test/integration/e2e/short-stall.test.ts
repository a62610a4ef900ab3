import { expect, it } from 'vitest';
import { changeDuringStall } from './fixtures/stalled-instance.js';

it.skipIf(process.platform === 'win32')(
  'the sample application serves current data after a stall beyond its repair cache',
  async () => {
    // An idle repair cache drops expired events only every 10 s. Until then, the event would still be delivered.
    const { stored, served, invalidations } = await changeDuringStall(12_000, {
      GWYH_REPAIR_CACHE_MAX_AGE_MS: '1s',
      GWYH_DETECTION_TIME_MS: '1s',
    });
    expect(invalidations).toEqual([]);
    expect(served).toEqual(stored);
  },
);
