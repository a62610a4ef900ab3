import { expect, it } from 'vitest';
import { runRandomFaults } from '../../../simulation/delivery/random-faults.js';

async function expectTimelyReports(seed) {
  const { violations } = await runRandomFaults(seed, { hasSlowLinks: true });
  expect(violations).toEqual([]);
}

it.each([6214615, 5563012, 3382011])(
  'events are reported within 15 s on a saturated link: seed %i',
  expectTimelyReports,
);

// A known fault: 6 s in the send queue and 9 s at the listener leave no time for the listener to learn of the warning.
// A LATE_IN_QUEUE_MS of 5 s mends it, but raises `missed` for bursts that now pass without it.
it.fails.each([8100069])('events are reported within 15 s on a saturated link: seed %i', expectTimelyReports);
