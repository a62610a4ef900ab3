import { afterEach, describe, expect, it, vi } from 'vitest';
import { Coalescer, mergeCounts } from '../../../lib/shared/coalescer.js';
import { Log } from '../../../lib/shared/log.js';
import { ThrottledWarning } from '../../../lib/shared/throttled-warning.js';
import { VirtualNetwork } from '../../../lib/testing/virtual-network.js';

afterEach(() => void vi.useRealTimers());

function setUp(levels = ['debug', 'log', 'warn', 'error']) {
  const lines = [];
  const target = Object.fromEntries(levels.map(level => [level, line => lines.push(`${level} ${line}`)]));
  return { lines, log: new Log(target, ['MUTED']) };
}

it.each([
  [undefined, ['debug a', 'log b', 'warn c [X]', 'error d [X]']],
  [['warn'], ['warn c [X]', 'warn d [X]']],
])('a log writes to the levels %j of its logger, and omits muted codes', (levels, expected) => {
  const { lines, log } = setUp(levels);
  log.debug('a');
  log.log('b');
  for (const code of ['X', 'MUTED']) {
    log.warn(code, 'c');
    log.error(code, 'd');
  }
  expect(lines).toEqual(expected);
});

it('warnOnce() logs 50 subjects for each code, each once', () => {
  const { lines, log } = setUp();
  for (let i = 0; i < 120; i++) log.warnOnce('X', String(i >> 1), String(i >> 1));
  log.warnOnce('Y', 'other', '0');
  expect(lines).toEqual([...Array.from({ length: 50 }, (_, i) => `warn ${i} [X]`), 'warn other [Y]']);
});

it('mistakes in the setup are logged once, and the start of 20 of them is kept for all logs of a node', () => {
  const { lines, log } = setUp();
  for (const code of ['X', 'X', 'Y', 'MUTED']) log.warnOfSetup(code, 'same');
  const other = log.to({ warn() {} });
  for (let i = 0; i < 30; i++) other.warnOfSetup('X', String(i).padEnd(2_000));
  expect(lines).toEqual(['warn same [X]', 'warn same [Y]']);
  expect(log.setupWarnings.map(({ code, message }) => code + message.length)).toEqual([
    'X4',
    'Y4',
    ...Array(18).fill('X1000'),
  ]);
});

it('a throttled warning logs the first at once, and the latest with a count every 10 s or on request', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const { lines, log } = setUp();
  const warning = new ThrottledWarning(log, 'X');
  vi.advanceTimersByTime(500);
  for (const text of 'abcd') warning.warn(text);
  expect([9_999, 1].map(ms => (vi.advanceTimersByTime(ms), lines.length))).toEqual([1, 2]);
  warning.warn('e');
  warning.reportPending();
  warning.warn('f');
  expect(lines).toEqual(['a', 'd (and 2 more like this)', 'e', 'f'].map(text => `warn ${text} [X]`));
  expect(vi.getTimerCount()).toBe(0);
});

const merge = (pending = '', next) => pending + next;

describe('a coalescer', () => {
  it.each([
    [undefined, ['a at 0', 'bc at 100']],
    [0, ['ab at 0', 'c at 100']],
    [30, ['abc at 30']],
  ])('that collects for %s ms emits %j', (collectMs, expected) => {
    const clock = new VirtualNetwork();
    const emitted = [];
    const coalescer = new Coalescer(clock, {
      collectMs,
      intervalMs: 100,
      merge,
      emit: all => emitted.push(`${all} at ${clock.now()}`),
    });
    for (const value of 'ab') coalescer.add(value);
    clock.advance(10);
    coalescer.add('c');
    clock.advance(1_000);
    coalescer.reportPending();
    expect(emitted).toEqual(expected);
  });

  it('can add up counts for a limited number of keys', () => {
    const merged = [...'abacb'].reduce(
      (pending, key, first) => mergeCounts(pending, new Map([[key, { first, count: 2 }]]), 2),
      undefined,
    );
    expect(Object.fromEntries(merged)).toEqual({ a: { first: 0, count: 4 }, b: { first: 1, count: 4 } });
  });
});
