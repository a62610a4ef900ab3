import { describe, expect, it } from 'vitest';
import {
  addCaches,
  between,
  datagramsPerEvent,
  delaysAfterIdling,
  delaysBehindNat,
  delaysOnBadRoute,
  delaysUnderLoss,
  FAULTS,
  idleBytes,
  quantile,
  relayedShareWhileBusy,
  startMesh,
} from './scenarios.js';

/** The baselines for `datagramsPerEvent()` on a LAN, by the ms between events, and for `idleBytes()`, by size. */
const BASELINE_DATAGRAMS = { 5: 5.34, 100: 7.76, 250: 10.44, 1_000: 11.87, 5_000: 24.97 };
const BASELINE_IDLE_BYTES = { 6: 139, 30: 175 };

const product = (first, ...rest) =>
  first.flatMap(value => (rest.length > 0 ? product(...rest) : [[]]).map(row => [value, ...row]));

/** @param isFull whether to run every combination, instead of a few cheap ones. */
export function testPaths(seeds: number[], isFull: boolean) {
  describe.each(seeds)('seed %i', seed => {
    it.each(product(isFull ? [0.01, 0.02, 0.05] : [0.05], ['single datagrams', 'runs', 'outages']))(
      'lone events and invalidations have a p99 of 10 ms on a LAN that loses %f in %s',
      async (share, kind) => {
        const count = isFull ? 200 : 60;
        for (const delays of Object.values(await delaysUnderLoss(seed, share, kind, { count }))) {
          expect(delays).toHaveLength(5 * count);
          expect(quantile(delays, 0.99)).toBeLessThanOrEqual(10);
        }
      },
    );

    it.each([5, 100, 3_000])('the first lost invalidation takes under 30 ms, %i ms after another', async gapMs => {
      const mesh = await startMesh(seed, 2, 'lan');
      const invalidate = await addCaches(mesh);
      for (let i = 0; i < 3; i++) await invalidate().then(() => mesh.pass(gapMs));
      let sent = 0;
      mesh.fault = between(0, 1, from => (from === 0 && sent++ === 0 ? Infinity : undefined));
      const [ms] = await invalidate();
      expect(ms).toBeGreaterThan(1);
      expect(ms).toBeLessThan(30);
    });

    it.each(product(isFull ? [6, 30, 100] : [24], ['lan', 'metro', 'regions']))(
      'events take the best path after any idle time, among %i members (%s)',
      async (size, layout) => {
        // All sessions but those of links have ended after two minutes. Only the metro layout then depends on early keys.
        const hasHour = size <= 6 || (layout === 'metro' && (size <= 30 || seed === 1));
        const seconds = isFull ? [0, 9, 20, 61, hasHour ? 3_600 : 130] : [0, 80];
        for (const [i, round] of (await delaysAfterIdling(seed, size, layout, seconds)).entries()) {
          // Members that have never met have no keys, so their first event takes up to two relays.
          const ratio = i === 0 && layout === 'metro' && size > 6 ? 3 : 1.5;
          // In a large cluster, the two links that search often find no way, and the event waits for the handshake.
          const share = i === 0 && size > 30 ? 0.8 : 0.9;
          expect(round).toHaveLength(size === 6 ? 30 : 96);
          expect(
            quantile(
              round.map(({ ms, bestMs }) => ms - ratio * bestMs),
              share,
            ),
          ).toBeLessThanOrEqual(3);
          // A handshake takes four crossings.
          expect(round.filter(({ ms, bestMs }) => ms > 5 * bestMs + 0.1)).toEqual([]);
        }
      },
    );

    const faults = Object.keys(FAULTS);
    const routes = isFull
      ? product(faults, [6], ['lan', 'metro', 'regions'], [50, 1_000])
      : product(faults, [6], ['metro', 'regions'], [50]);
    it.each([...routes, ...(isFull ? product(faults, [30], ['metro'], [200]) : [])])(
      'events avoid a route that is %s, among %i members (%s, every %i ms)',
      async (fault, size, layout, gapMs) => {
        for (const isInUse of [true, false]) {
          const { early, late, bestMs } = await delaysOnBadRoute(seed, size, layout, fault, gapMs, isInUse);
          expect(early.length + late.length).toBe(5_000 / gapMs + 200);
          expect(Math.max(...early, ...late) - bestMs).toBeLessThanOrEqual(500);
          // Many events of a lossy route take a relay, which is twice as far.
          expect(quantile(late, 0.5)).toBeLessThanOrEqual((fault === 'lossy' ? 2.5 : 1.5) * bestMs);
        }
      },
    );

    it('one member carries the events of a cut pair, and the others do not', async () => {
      const { late, received } = await delaysOnBadRoute(seed, isFull ? 300 : 12, 'lan', 'cut', 20, true);
      expect(late).toHaveLength(200);
      expect(received.slice(2, -1).filter(bytes => bytes > 0.2 * 200 * 900).length).toBeLessThanOrEqual(1);
    });

    it.each([
      [900, 50, 0.1],
      [5_000, 50, 0.05],
      [5_000, 300, 0.2],
    ])(
      'events of %i bytes every %i ms are rarely relayed to a listener that is only busy',
      async (bytes, gapMs, max) => {
        expect(await relayedShareWhileBusy(seed, bytes, gapMs)).toBeLessThan(max);
      },
    );

    it('events pass a NAT that forgets idle flows', async () => {
      const delays = await delaysBehindNat(seed, 'metro');
      expect(delays).toHaveLength(80);
      expect(quantile(delays, 0.9)).toBeLessThanOrEqual(33);
      expect(Math.max(...delays)).toBeLessThan(250);
    });

    it.each(isFull ? product([5, 100, 250, 1_000, 5_000], ['lan', 'metro']) : [[100, 'metro']])(
      'an event every %i ms on clean paths costs few datagrams (%s)',
      async (gapMs, layout) => {
        expect(await datagramsPerEvent(seed, layout, gapMs)).toBeLessThan(1.1 * BASELINE_DATAGRAMS[gapMs]);
      },
    );

    it.each(isFull ? [6, 30] : [6])('%i idle members send few bytes', async size => {
      expect(await idleBytes(seed, size)).toBeLessThan(BASELINE_IDLE_BYTES[size]);
    });
  });
}
