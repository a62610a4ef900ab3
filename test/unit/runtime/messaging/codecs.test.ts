import { describe, expect, it, vi } from 'vitest';
import {
  groupHandlerName,
  decodeAdoptionRecord,
  decodeHandOver,
  decodeVacancies,
  encodeHandOver,
} from '../../../../lib/runtime/messaging/group-messages.js';
import { MemoryBudget } from '../../../../lib/runtime/messaging/memory-budget.js';
import {
  decodeHandlerName,
  decodeSizes,
  encodeRequest,
  encodeSizes,
  handlerName,
} from '../../../../lib/runtime/messaging/messages.js';
import { parseOrderingKey, readOrderingKey } from '../../../../lib/runtime/messaging/ordering-key.js';
import { Scheduler } from '../../../../lib/runtime/messaging/scheduler.js';
import { WaitingLine } from '../../../../lib/runtime/messaging/waiting-line.js';
import { matchesPattern, mayOverlap } from '../../../../lib/shared/wildcards.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

const json = value => Buffer.from(JSON.stringify(value));

describe('the name of a handler', () => {
  it.each([
    ['', '', '"name"'],
    ['', 7, '"name"'],
    ['', 'é'.repeat(513), '"name"'],
    [7, 'a', '"namespace"'],
    ['a\0', 'a', '"namespace"'],
    ['x'.repeat(1_025), 'a', '"namespace"'],
  ])('is refused if it is invalid (%#)', (namespace, name, subject) => {
    expect(() => handlerName(namespace, name)).toThrow(subject);
  });

  it('is read from a request, and reused only if it is the same', () => {
    const [name, other] = [handlerName('x'.repeat(1_024), 'a'), handlerName('x'.repeat(1_024), 'b')];
    const body = encodeRequest(name, Buffer.from('data'));
    expect(decodeHandlerName(body, name)).toBe(name);
    expect(decodeHandlerName(body, other)).toEqual(name);
    expect([body.subarray(0, 1_027), Uint8Array.of(0, 1, 65)].map(each => decodeHandlerName(each))).toEqual([
      undefined,
      undefined,
    ]);
  });
});

it('sizes and hand-overs keep their numbers, and missing ones are 0 or absent', () => {
  expect([decodeSizes(encodeSizes(2 ** 40, 7)), decodeSizes(new Uint8Array())]).toEqual([
    [2 ** 40, 7],
    [0, 0],
  ]);
  expect([9, undefined].map(id => decodeHandOver(encodeHandOver(3, id)))).toEqual([
    { offers: 3, heldId: 9 },
    { offers: 3 },
  ]);
});

it('malformed vacancies are left out', () => {
  const valid = [groupHandlerName('g', 'a').fullName, false, 'eu', 0, 'shop'];
  const invalid = ['other', 1, 1, -1, 1].map((value, i) => valid.with(i, value));
  expect(decodeVacancies(json([...invalid, valid, valid.slice(0, 4)]))).toEqual([valid, valid.slice(0, 4)]);
  expect(decodeVacancies(json({}))).toEqual([]);
});

it.each([
  [{}, true],
  [{ emitters: ['b'] }, true],
  [{ emitters: undefined }, false],
  [{ emitters: [1] }, false],
  [{ witnesses: 'a' }, false],
  [{ counts: {} }, false],
  ...[7, [1, 'p', 1], ['g', 1, 1], ['g', 'p', 0.5], ['g', 'p', 0]].map(count => [{ counts: [count] }, false]),
])('a record of adopted events with %j is valid: %s', (fields, isValid) => {
  const record = { witnesses: ['a'], counts: [['g', 'p', 1]], emitters: [], ...fields };
  expect(decodeAdoptionRecord(json(record))).toEqual(isValid ? record : undefined);
});

/** The MessagePack of an event whose only header is the last thing in it. */
function eventWith(key, { name = 'gwyh-key', head = [0x93], marker = 0xd9 } = {}) {
  const { length } = Buffer.from(key);
  const keyHead = length < 32 ? [0xa0 + length] : [marker, length];
  return Buffer.from([...head, 0xa0, 0xc0, 0x81, 0xa8, ...Buffer.from(name), ...keyHead, ...Buffer.from(key)]);
}

describe('an ordering key', () => {
  it.each([-1.5, 10n ** 126n, 'x'.repeat(127)])('stands for its text (%#)', key => {
    expect(parseOrderingKey(key)).toBe(String(key));
  });

  it.each([
    [null, 'do not set one'],
    [undefined, 'do not set one'],
    ['', 'do not set one'],
    [Buffer.of(1), 'Convert a Buffer'],
    ['é'.repeat(64), 'Hash a longer one'],
    [10n ** 127n, 'Hash a longer one'],
    ['\ud800', '1 to 127 bytes'],
    [NaN, '1 to 127 bytes'],
  ])('is refused with a remedy (%#)', (key, remedy) => {
    expect(() => parseOrderingKey(key)).toThrow(remedy);
  });

  it.each(['a', 'aé', ...[12, 13, 31, 32, 127].map(length => 'x'.repeat(length))])(
    'is read from the end of an event (%#)',
    key => {
      const padded = Buffer.concat([Buffer.alloc(5), eventWith(key, { head: [0xdc, 0, 3] }), Buffer.alloc(3)]).subarray(
        1,
      );
      expect([readOrderingKey(eventWith(key)), readOrderingKey(padded, 4, padded.length - 3)]).toEqual([key, key]);
    },
  );

  it.each([{ name: 'gwyh-kex' }, { head: [0x92] }, { marker: 0xc4 }])('is absent in an event with %j', fields => {
    expect(readOrderingKey(eventWith('x'.repeat(40), fields))).toBeUndefined();
  });
});

it.each([
  ['a.*', '*.b', true],
  ['a.>', 'a.b.c', true],
  ['a.*', 'b.*', false],
  ['*.a', '*.b', false],
])('the patterns %s and %s may overlap: %s', (first, second, expected) => {
  expect([mayOverlap(first, second), mayOverlap(second, first)]).toEqual([expected, expected]);
});

it.each([
  ['a.*', 'a.'],
  ['a.', 'a'],
  ['a', 'ab'],
  ['a.>', 'a.'],
])('the pattern %s does not match %s', (pattern, name) => {
  expect(matchesPattern(pattern, name)).toBe(false);
});

it('a waiting line calls each watcher once', () => {
  const [line, watcher] = [new WaitingLine(), vi.fn<() => void>()];
  for (const method of ['watch', 'watch', 'reportRoom', 'reportRoom']) line[method](watcher);
  expect(watcher.mock.calls).toEqual([[line]]);
});

it('a memory budget keeps a reserve for the names that hold little, and stays within the heap', () => {
  const [budget, flood, other] = [new MemoryBudget(1_600), { bytes: 0 }, { bytes: 0 }];
  budget.charge(flood, 1_600);
  expect([budget.admits(flood, 1), budget.admits(other, 100), budget.admits(other, 101)]).toEqual([false, true, false]);
  const unlimited = new MemoryBudget(Infinity);
  unlimited.charge(other, 2 ** 40);
  expect(unlimited.admits(other, 1)).toBe(false);
});

it('a scheduler keeps one timer of its clock, and none after it has stopped', () => {
  const [clock, fired, armed] = [new VirtualNetwork(), [], new Set()];
  const schedule = (at, wake) => {
    const cancel = clock.schedule(at, () => [armed.delete(cancel), wake()]);
    armed.add(cancel);
    return () => [armed.delete(cancel), cancel()];
  };
  const scheduler = new Scheduler({ now: () => clock.now(), schedule });
  const set = ms => scheduler.schedule(clock.now() + ms, () => fired.push(ms));
  [40, 20, 10, 30].map(set)[1]();
  expect(armed.size).toBe(1);
  clock.advance(30);
  scheduler.stop();
  set(1);
  expect([armed.size, fired]).toEqual([0, [10, 30]]);
});
