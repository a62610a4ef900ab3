import { describe, expect, it } from 'vitest';
import { Log } from '../../../../../lib/shared/log.js';
import { Meters } from '../../../../../lib/runtime/monitoring/statistics/meters.js';
import { BackpressureWarnings } from '../../../../../lib/runtime/monitoring/warnings/backpressure-warnings.js';
import { LeftBehindWarnings } from '../../../../../lib/runtime/monitoring/warnings/left-behind-warnings.js';
import { MemberLabels } from '../../../../../lib/runtime/monitoring/warnings/member-labels.js';
import { UndeliveredWarnings } from '../../../../../lib/runtime/monitoring/warnings/undelivered-warnings.js';
import { UnhandledEvents } from '../../../../../lib/runtime/monitoring/warnings/unhandled-events.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

function setUp() {
  const lines = [];
  const record = line => lines.push(line);
  return { lines, clock: new VirtualNetwork(), log: new Log({ log: record, warn: record }, []) };
}

function createUnhandled() {
  const lab = setUp();
  const meters = new Meters(lab.clock);
  const events = new UnhandledEvents(lab.clock, lab.log, meters);
  return { ...lab, meters, events, add: patterns => patterns.forEach(pattern => events.add(pattern, () => false)) };
}

/** Different words without digits. */
const words = (count, first = 0) =>
  Array.from({ length: count }, (_, i) => String(first + i).replace(/\d/g, digit => 'ghijklmnop'[digit]));

describe('events that nobody handles', () => {
  it('are all counted, and logged once per pattern', () => {
    const { lines, meters, events, add } = createUnhandled();
    add(['a', 'a', 'b']);
    expect([events.count, meters.emitted('a').unhandled]).toEqual([3, 2]);
    expect(lines).toEqual(['a', 'b'].map(name => expect.stringContaining(`No member handles the event "${name}".`)));
  });

  it.each([
    ['differ in a number', ['user.1', 'user.a27'], 1],
    ['differ in a UUID', ['a', 'b'].map(digit => `user.${[8, 4, 4, 4, 12].map(n => digit.repeat(n)).join('-')}`), 1],
    ['differ in a version', ['user.v1', 'user.v2'], 2],
    ['differ after 200 characters', ['a', 'b'].map(end => 'x'.repeat(200) + end), 1],
    ['share their first word', words(9).map(word => `user.${word}`), 5],
    ['are many', words(60), 50],
  ])('with patterns that %s fill only so many lines', (_, patterns, count) => {
    const { lines, add } = createUnhandled();
    add(patterns);
    expect(lines).toHaveLength(count);
  });

  it('get 50 further lines every ten minutes, and the oldest of 1,000 patterns is forgotten', () => {
    const { lines, clock, add } = createUnhandled();
    for (let first = 0; first < 1_000; first += 50) {
      add(words(50, first));
      clock.advance(600_000);
    }
    add(words(1));
    expect(lines.splice(0)).toHaveLength(1_000);
    add(['new', ...words(1, 1), ...words(1)]);
    expect(lines).toEqual(['new', 'g'].map(name => expect.stringContaining(`"${name}"`)));
  });

  it('draw one warning if a request handler matches them', () => {
    const { lines, events } = createUnhandled();
    for (let i = 0; i < 2; i++) events.add('a', () => true);
    expect([lines, events.count]).toEqual([[expect.stringMatching('reached nobody.*HANDLER_MISMATCH')], 2]);
  });
});

it.each([
  ['a short wait', '0-999', 999, 0],
  ['waits that add up to a second', '0-500 29000-29500', 1_000, 1],
  ['waits that overlap', '0-600 100-900', 900, 0],
  ['waits that are 30 s apart', '50000-50500 80000-80500', 1_000, 0],
  ['long waits within 30 s', '0-2000 3000-5000', 4_000, 1],
  ['long waits over more than that', '0-2000 30000-32000', 4_000, 2],
])('backpressure is counted, and logged from a second per 30 s on: %s', (_, waits, totalMs, count) => {
  const { lines, clock, log } = setUp();
  const warnings = new BackpressureWarnings(clock, log);
  for (const wait of waits.split(' ')) {
    const [since, now] = wait.split('-').map(Number);
    clock.advance(now - clock.now());
    warnings.add(since, now, () => '"a" for "b"');
  }
  expect([warnings.totalMs, lines]).toEqual([
    totalMs,
    Array(count).fill(expect.stringContaining('emits of "a" for "b",')),
  ]);
});

describe('events that no peer confirms', () => {
  it('draw a line at the first loss, and one with the remaining count at the end', () => {
    const { lines, log } = setUp();
    const warnings = new UndeliveredWarnings(log);
    for (const count of [0, 1, 2, 3]) warnings.add(count);
    warnings.reportPending(4);
    warnings.reportPending();
    warnings.add(2);
    expect(lines.map(line => line.split(' not delivered')[0])).toEqual([
      '1 event was',
      '9 events were',
      '2 events were',
    ]);
  });

  it('are explained by what the node knew at the time', () => {
    const { lines, log } = setUp();
    const warnings = new UndeliveredWarnings(log);
    warnings.reportPending(1);
    warnings.haveOthersLeft = true;
    warnings.reportPending(1);
    const hints = lines.map(line => line.match(/none confirmed|had shut down/g));
    expect(hints).toEqual([['none confirmed'], ['had shut down']]);
  });
});

function createLeftBehind() {
  const lab = setUp();
  const fetched = [];
  const source = { nameOf() {}, addressOf() {}, fetchName: id => void fetched.push(id) };
  const labels = new MemberLabels({ logger: lab.log, network: lab.clock }, source);
  return { ...lab, fetched, warnings: new LeftBehindWarnings(lab.clock, labels) };
}

describe('listeners that were left behind', () => {
  it.each([
    ['aabc', ''],
    ['aabcde', ' (and 2 more like this)'],
  ])('are named up to three, and only those names are fetched: %s', (ids, more) => {
    const { lines, clock, fetched, warnings } = createLeftBehind();
    for (const id of ids) warnings.listenerStopped(id, id === 'a' ? 1 : 2);
    clock.advance(250);
    const named = ['a', 'b', 'c'].map(
      id => `member ${id} stopped listening with ${id === 'a' ? '1 event' : '2 events'} outstanding`,
    );
    expect([fetched, lines]).toEqual([
      [...'abc'],
      [expect.stringContaining(`${named.join('; ')}${more}. Those events`)],
    ]);
  });

  it('get one summary per interval', () => {
    const { lines, clock, warnings } = createLeftBehind();
    for (const id of 'abcdea') warnings.listenerLeftBehind(id, 'slow');
    clock.advance(1_000);
    warnings.listenerLeftBehind('f', 'silent');
    clock.advance(20_000);
    expect(lines).toEqual([expect.stringMatching(/^member a is too slow.*member c.*and 2 more/)]);
    warnings.reportPending();
    expect(lines[1]).toMatch(/^member f has stopped answering/);
  });

  it('are reported at once on both sides when the node closes', () => {
    const { lines, warnings } = createLeftBehind();
    warnings.listenerLeftBehind('a', 'silent');
    warnings.leftBehind('b');
    warnings.listenerStopped('c', 1);
    warnings.reportPending();
    const expected = [
      '^member a has stopped answering.*LISTENER_LEFT_BEHIND',
      '^member b has stopped waiting.*LISTENER_LEFT_BEHIND',
      '^member c .*DISCARDED',
    ];
    expect(lines).toEqual(expected.map(each => expect.stringMatching(each)));
  });
});
