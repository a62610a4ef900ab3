import { describe, expect, it } from 'vitest';
import { startPair } from './narrow-path-cluster.js';

describe.each(['127.0.0.1', '10.0.0.1'])('a path to %s', address => {
  it('is measured through 10 % loss', () => {
    for (let seed = 1; seed <= 10; seed++) {
      const { deliver, warnings } = startPair(address, 900, { loss: 0.1, seed });
      expect([deliver(500, 60, 15_000), warnings()], `seed ${seed}`).toEqual([500, [900]]);
    }
  });

  it('is not mistaken for narrow at 30 % random loss, or in an outage', () => {
    for (let seed = 1; seed <= 10; seed++) {
      const { deliver, warnings, sender, path } = startPair(address, Infinity, { loss: 0.3, seed });
      for (let i = 0; i < 60; i++) {
        path.maxBytes = i % 20 === 10 ? 0 : Infinity;
        deliver(3, 3_000, 1_000);
      }
      expect([warnings(), sender.engine.metrics()['drop.too_long']], `seed ${seed}`).toEqual([[], 0]);
    }
  });
});
