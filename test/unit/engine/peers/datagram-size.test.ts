import { describe, expect, it } from 'vitest';
import { LOOPBACK_DATAGRAM_BYTES } from '../../../../lib/engine/base/limits.js';
import { TimerHeap } from '../../../../lib/engine/base/timer-heap.js';
import { Counters } from '../../../../lib/engine/context/counters.js';
import {
  BLACK_HOLE_PAUSE_MS,
  DatagramSize,
  LIMIT_PROBES,
  SIZE_RAISE_MS,
} from '../../../../lib/engine/peers/datagram-size.js';

/** One peer's search on a path that drops datagrams above `mtu`. */
class Path {
  mtu = 1_472;
  now = 0;
  readonly counters = new Counters();
  readonly timers = new TimerHeap();
  readonly size;
  private missing = 0;

  constructor({ maxDatagramBytes = 8_952, forbidsFragments = true, isSameHost = false } = {}) {
    const { counters, timers } = this;
    const context = { counters, timers, overload: {}, options: { maxDatagramBytes, forbidsFragments } };
    this.size = new DatagramSize(context, { roundTripMs: () => 40, probeReady() {}, narrowed() {} });
    this.size.begin(isSameHost);
  }

  /** Sends full datagrams for a while. Returns the sizes of the probes, without the small ones. */
  busyFor(ms, isLost = _probe => false) {
    const { size } = this;
    const probes = [];
    for (const until = this.now + ms; this.now < until; this.now += 10) {
      size.sent(size.bytes, 'data', this.now);
      if (size.bytes > this.mtu) this.missing++;
      size.reported(this.missing, this.now);
      size.wantLarger(this.now);
      this.timers.fireDue(this.now);
      for (let probe = size.nextProbe(); probe !== undefined; probe = size.nextProbe()) {
        if (probe.bytes > 100) probes.push(probe.bytes);
        if (probe.bytes <= this.mtu && !isLost(probe)) size.answered(probe.token);
      }
    }
    return probes;
  }
}

describe('the search for a larger datagram size', () => {
  it.each([
    [1_232, 1_200],
    [1_372, 1_352],
    [1_422, 1_402],
    [1_472, 1_452],
    [8_868, 8_848],
    [8_973, 8_952],
    [65_000, 8_952],
  ])('on a path that carries %d bytes ends at %d, and loses the probes of one size at most', (mtu, bytes) => {
    const path = Object.assign(new Path(), { mtu });
    const lost = path.busyFor(60_000).filter(probe => probe > mtu);
    expect(path.size.bytes).toBe(bytes);
    expect(lost).toEqual(bytes === 8_952 ? [] : Array(LIMIT_PROBES).fill(lost[0]));
    expect(path.counters).toMatchObject({ blackHoles: 0, sizeProbesLost: bytes === 8_952 ? 0 : 1 });
  });

  it.each([1_200, 1_300, 4_000, 16_384])('ends at a configured limit of %d bytes', maxDatagramBytes => {
    const path = Object.assign(new Path({ maxDatagramBytes }), { mtu: Infinity });
    expect(Math.max(1_200, ...path.busyFor(10_000))).toBe(maxDatagramBytes);
    expect(path.size.bytes).toBe(maxDatagramBytes);
  });

  it('repeats a lost probe', () => {
    const path = new Path();
    const seen = new Set();
    path.busyFor(10_000, ({ bytes }) => !seen.has(bytes) && !!seen.add(bytes));
    expect(path.size.bytes).toBe(1_452);
  });

  it('sends each size once if the next probe could pass in fragments', () => {
    const path = new Path({ forbidsFragments: false });
    expect(path.busyFor(SIZE_RAISE_MS)).toEqual([1_352, 1_402, 1_452, 8_848]);
  });

  it('is repeated after the raise timer, and finds a wider path', () => {
    const path = new Path();
    path.busyFor(1_000);
    path.mtu = 9_000;
    expect(path.busyFor(SIZE_RAISE_MS - 1_000)).toEqual([]);
    path.busyFor(2_000);
    expect(path.size.bytes).toBe(8_952);
  });

  it('is retried within a minute after an outage', () => {
    const path = new Path();
    path.busyFor(5_000, () => true);
    path.busyFor(BLACK_HOLE_PAUSE_MS);
    expect(path.size.bytes).toBe(1_452);
  });

  it('does not run on loopback', () => {
    const path = Object.assign(new Path({ isSameHost: true }), { mtu: Infinity });
    expect(path.busyFor(10_000)).toEqual([]);
    expect(path.size.bytes).toBe(LOOPBACK_DATAGRAM_BYTES);
  });

  it('starts over on a new path', () => {
    const path = new Path();
    path.busyFor(1_000);
    path.size.begin(false);
    expect(path.size.bytes).toBe(1_200);
    expect(path.busyFor(1_000)).toContain(1_452);
  });

  it.each([
    [1_199, true],
    [1_200, false],
  ])('gives way to a check of the base size, on a path that carries %i bytes', (mtu, isNarrow) => {
    const path = Object.assign(new Path(), { mtu });
    path.busyFor(10);
    path.size.checkBase(path.now);
    expect(path.busyFor(10)).toContain(1_200);
    path.busyFor(2_000);
    expect(path.size.isKnownToFail(1_200)).toBe(isNarrow);
  });

  it('ignores a token that is not its own', () => {
    const path = new Path();
    path.busyFor(10, () => true);
    expect([path.size.isChecking, path.size.answered(new Uint8Array(8))]).toEqual([true, false]);
  });
});

describe('a raised size', () => {
  it('does not apply to control frames and retransmissions', () => {
    const path = new Path();
    path.busyFor(1_000);
    expect([path.size.bytes, path.size.base]).toEqual([1_452, 1_200]);
  });

  it('falls back to the base size in a black hole, and is raised again after a pause', () => {
    const path = new Path();
    path.busyFor(1_000);
    path.mtu = 1_372;
    path.busyFor(500);
    expect([path.size.bytes, path.counters.blackHoles]).toEqual([1_200, 1]);
    expect(path.busyFor(BLACK_HOLE_PAUSE_MS - 1_000)).toEqual([]);
    path.busyFor(2_000);
    expect(path.size.bytes).toBe(1_352);
  });

  it('survives random loss', () => {
    const path = new Path();
    path.busyFor(1_000);
    let count = 0;
    for (let i = 0; i < 20; i++) {
      path.size.suspect(3, path.now);
      path.busyFor(6_000, () => count++ % 3 === 0);
    }
    expect([path.size.bytes, path.counters.blackHoles]).toEqual([1_452, 0]);
  });
});
