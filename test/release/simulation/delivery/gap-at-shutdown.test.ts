import { expect, it } from 'vitest';
import { runRandomFaults } from '../../../simulation/delivery/random-faults.js';

it('a listener that stops on a saturated, lossy link skips no event without reporting it', async () => {
  const { violations } = await runRandomFaults(3382009, { hasSlowLinks: true });
  expect(violations).toEqual([]);
});
