import { expect, it } from 'vitest';
import { changeDuringStall } from '../../integration/e2e/fixtures/stalled-instance.js';

it.skipIf(process.platform === 'win32')(
  'the sample application serves current data after a stall of 60 s',
  async () => {
    const { stored, served, invalidations } = await changeDuringStall(60_000);
    expect(invalidations).toEqual([]);
    expect(served).toEqual(stored);
  },
  180_000,
);
