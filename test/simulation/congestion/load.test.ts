import { describe, expect, it } from 'vitest';
import { runSlowLinks } from '../../programs/simulator/load/slow-links.js';
import { runSoak } from '../../programs/simulator/load/soak.js';
import { replaceCipher } from '../../programs/simulator/null-cipher.js';

/** Short versions of `npm run simulate -- load`. The cipher is replaced: it changes nothing but the wall time. */
function withoutCipher<T>(run: () => T): T {
  const restore = replaceCipher();
  try {
    return run();
  } finally {
    restore();
  }
}

describe('an origin that offers ten times the capacity of the slowest link', () => {
  const result = withoutCipher(() => runSlowLinks({ nodes: 12, seconds: 2 }));
  const [slow, ...others] = result.classes;

  it('delivers every accepted event to the fast nodes', () => {
    for (const { worstDelivered } of others) expect(worstDelivered).toBe(1);
  });

  it('loses events only at the slowest nodes, which report every loss', () => {
    expect(slow!.worstDelivered).toBeLessThan(1);
    expect(slow!.delivered).toBeGreaterThan(0.8);
    expect(result.uncounted).toBe(0);
  });

  it('causes no slow node to be reported as down', () => {
    expect(result.falseDowns).toBe(0);
  });

  it('refuses what does not fit in a small send queue', () => {
    const small = withoutCipher(() => runSlowLinks({ nodes: 2, seconds: 2, queueBytes: 65_536 }));
    expect(result.refused).toBe(0);
    expect(small.refused).toBeGreaterThan(0);
    expect(small.sent + small.refused).toBe(result.sent);
  });
});

describe('minutes of random faults', () => {
  const result = withoutCipher(() => runSoak({ nodes: 6, hours: 0.05, checkEvery: 100 }));

  it('leave the cluster connected, with no message handled twice', () => {
    expect(result.isWhole).toBe(true);
    expect(result.duplicates).toBe(0);
    expect(result.deliveries).toBeGreaterThan(1_000);
  });

  it('leak no state in the nodes', () => {
    expect(result.left).toEqual([]);
  });
});
