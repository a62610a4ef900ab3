import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Operation } from '../guard/operation.js';
import { compare, type Figures, isAlarm, isBetter, leastOf } from '../guard/comparison.js';
import { measure } from '../guard/measure.js';
import { slowed } from '../guard/slowed.js';

const BASELINE = { parse: { ratio: 2, bytes: 100 }, dedupe: { ratio: 0.5, bytes: 0 } };

/** The verdicts on operations with these figures. */
function verdicts(measured: Record<string, Figures>, isTimed = true): string[] {
  const measurements = Object.entries(measured).map(([name, figures]) => ({ name, ...figures }));
  return compare(measurements, BASELINE, isTimed).map(({ verdict }) => verdict);
}

function better(figures: Figures, isTimed = true): boolean {
  return isBetter(compare([{ name: 'parse', ...figures }], BASELINE, isTimed)[0]!, isTimed);
}

describe('the guard', () => {
  it('lets pass what is up to 15 % slower or more wasteful', () => {
    expect(verdicts({ parse: { ratio: 2.3, bytes: 115 } })).toEqual(['passed']);
    expect(verdicts({ parse: { ratio: 1, bytes: 0 } })).toEqual(['passed']);
  });

  it('alarms at more', () => {
    expect(verdicts({ parse: { ratio: 2.31, bytes: 100 } })).toEqual(['slower']);
    expect(verdicts({ parse: { ratio: 2, bytes: 116 } })).toEqual(['more garbage']);
    expect(verdicts({ parse: { ratio: 2.31, bytes: 116 } })).toEqual(['slower, more garbage']);
  });

  it('alarms when an operation without garbage makes an object each time, and not for less than that', () => {
    expect(verdicts({ dedupe: { ratio: 0.5, bytes: 16 } })).toEqual(['more garbage']);
    expect(verdicts({ dedupe: { ratio: 0.5, bytes: 8 } })).toEqual(['passed']);
  });

  it('alarms when there is no figure', () => {
    expect(verdicts({ parse: { ratio: NaN, bytes: 100 } })).toEqual(['slower']);
  });

  it('judges garbage, and not times, on another processor', () => {
    expect(verdicts({ parse: { ratio: 9, bytes: 100 } }, false)).toEqual(['passed']);
    expect(verdicts({ parse: { ratio: 9, bytes: 116 } }, false)).toEqual(['more garbage']);
  });

  it('does not judge what the baseline does not know', () => {
    expect(compare([{ name: 'forward', ratio: 9, bytes: 9 }], BASELINE, true).map(isAlarm)).toEqual([false]);
    expect(verdicts({ forward: { ratio: 9, bytes: 9 } })).toEqual(['new']);
  });

  it('believes the least of several processes, of each figure by itself', () => {
    const attempts = [
      [{ name: 'parse', ratio: 3, bytes: 100 }],
      [{ name: 'parse', ratio: 2, bytes: 120 }],
      [{ name: 'parse', ratio: 4, bytes: 110 }],
    ];
    expect(leastOf(attempts)).toEqual([{ name: 'parse', ratio: 2, bytes: 100 }]);
  });

  it('notices that a baseline is too lenient by now', () => {
    expect(better({ ratio: 1.7, bytes: 80 })).toBe(true);
    expect(better({ ratio: 1.9, bytes: 80 })).toBe(true);
    expect(better({ ratio: 1.9, bytes: 95 })).toBe(false);
    expect(better({ ratio: 1.7, bytes: 95 }, false)).toBe(false);
  });
});

describe('measuring', () => {
  const ROUNDS = { warmUp: 50, timed: 200, weighed: 40 };

  /** Virtual, as other tests run beside these. Looking at it takes a tick, so that who waits for it comes to an end. */
  let clock = 0;
  beforeEach(() => void vi.stubGlobal('performance', { now: () => clock++ }));
  afterEach(() => void vi.unstubAllGlobals());

  /** An operation whose runs take so many ticks, by their number. */
  function taking(ticks: (run: number) => number): Operation {
    let runs = 0;
    return { name: 'work', count: 100, run: () => void (clock += ticks(runs++)) };
  }

  const steady = taking(() => 1_000);

  /**
   * Leaves an array of so many bytes each time: on the heap, since array buffers make the collector come early, and what it collects
   * meanwhile nobody weighs.
   */
  function leaving(bytes: number): Operation {
    let kept = Array.from({ length: bytes / 8 }, (_, i) => i);
    return {
      ...steady,
      run() {
        for (let i = 0; i < steady.count; i++) kept = kept.slice();
      },
    };
  }

  /** The figures of the first operation are the baseline of the second. */
  async function verdictOf(before: Operation, after: Operation, referenceAfter = steady) {
    const [baseline] = await measure([before], () => steady, ROUNDS);
    return compare(await measure([after], () => referenceAfter, ROUNDS), { work: baseline! }, true)[0]!.verdict;
  }

  it('finds nothing when an operation is as it was', async () => {
    expect(await verdictOf(steady, steady)).toBe('passed');
  });

  it('finds nothing when most runs are disturbed', async () => {
    const disturbed = taking(run => (run % 10 === 5 ? 1_000 : 3_000));
    expect(await verdictOf(steady, disturbed)).toBe('passed');
  });

  it('finds nothing when the whole machine is slower', async () => {
    const slow = taking(() => 2_000);
    expect(await verdictOf(steady, slow, slow)).toBe('passed');
  });

  it('alarms when an operation has 16 % extra work, and not at 14 %', async () => {
    expect(await verdictOf(steady, slowed(steady, 0.16))).toBe('slower');
    expect(await verdictOf(steady, slowed(steady, 0.14))).toBe('passed');
  });

  it('alarms when an operation leaves a fourth more behind', async () => {
    expect(await verdictOf(leaving(160), leaving(208))).toBe('more garbage');
  });

  it('prepares and cleans up each run, and waits for those that take a turn', async () => {
    const calls: string[] = [];
    const operation: Operation = {
      name: 'asked later',
      count: 1,
      prepare: () => void calls.push('prepare'),
      async run() {
        await new Promise(resolve => setImmediate(resolve));
        calls.push('run');
      },
      cleanUp: () => void calls.push('clean up'),
    };
    await measure([slowed(operation, 0.1)], () => steady, { warmUp: 1, timed: 1, weighed: 1 });
    expect(calls).toEqual(Array.from({ length: 3 }, () => ['prepare', 'run', 'clean up']).flat());
  });
});
