import { expect, it } from 'vitest';
import { runRandomFaults } from '../../../simulation/delivery/random-faults.js';

// A known fault: a closing node no longer raises `missed` for gossip, but still handles the events behind a gap.
it.fails('a listener that stops on a saturated, lossy link skips no event without reporting it', async () => {
  const { violations } = await runRandomFaults(3382009, { hasSlowLinks: true });
  expect(violations).toEqual([]);
});
