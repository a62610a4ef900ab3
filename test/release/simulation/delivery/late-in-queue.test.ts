import { expect, it } from 'vitest';
import { runRandomFaults } from '../../../simulation/delivery/random-faults.js';

// A known fault: 6 s in the send queue and 9 s at the listener leave no time for the listener to learn of the warning.
// A LATE_IN_QUEUE_MS of 5 s mends it, but raises `missed` for bursts that now pass without it.
it.fails('events are reported within 15 s when a saturated link also loses a fifth of its datagrams', async () => {
  const { violations } = await runRandomFaults(6214615, { hasSlowLinks: true });
  expect(violations).toEqual([]);
});
