import { encode } from '@msgpack/msgpack';
import { describe, expect, it } from 'vitest';
import { decodedBytes, decodeEvent, encodeEvent } from '../../../../lib/nest/codec/event-codec.js';
import { toJsonValue } from '../../../../lib/nest/codec/json-value.js';
import { decodeReply } from '../../../../lib/nest/codec/request-codec.js';
import { throwing } from '../servers.js';

function errorOf(run) {
  try {
    run();
  } catch (error) {
    return error;
  }
}

it.each([
  ['a text', 'abc', 0],
  ['an array', [1, 2], 56 + 2 * 32],
  ['nested objects', { a: {}, b: 1 }, 2 * 56 + 2 * 32],
  ['bytes', Uint8Array.of(1), 192],
  ['a date', new Date(0), 192],
  ['a short array of bytes', Array(1_023).fill(1), 56 + 1_023 * 32],
  ['a long array of bytes', Array(1_024).fill(255), 56 + 1_024 * 12],
  ['a long array of larger numbers', Array(1_024).fill(256), 56 + 1_024 * 32],
])('the memory of %s is estimated on top of its encoding', (_, data, bytes) => {
  const payload = encodeEvent('a', data);
  decodeEvent(payload);
  expect(decodedBytes(payload) - payload.length).toBe(bytes);
});

it.each([[[]], [[1_000]], [[2 ** 29, 1_000]]])(
  'a wide object of a large event keeps its keys, with the numbers %j',
  numbers => {
    const keys = [...numbers, ...Array.from({ length: 20 }, (_, i) => `key${i}`)];
    const data = Object.fromEntries(keys.map(key => [key, `${key}`.repeat(20)]));
    expect(decodeEvent(encodeEvent('a', data)).data).toStrictEqual(data);
  },
);

it('an event with the longest array header is read', () => {
  expect(decodeEvent(Uint8Array.of(0xdd, 0, 0, 0, 2, 0xa1, 97, 7))).toEqual({ pattern: 'a', data: 7 });
});

it('numbers and dates have their shortest form at each boundary', () => {
  const numbers = [5, 7, 8, 15, 16, 31, 32].flatMap(bits => [2 ** bits - 1, 2 ** bits, -(2 ** bits), -(2 ** bits) - 1]);
  const dates = [0, 2 ** 32, 2 ** 34].flatMap(seconds => [-1_000, -1, 0, 1].map(ms => new Date(1_000 * seconds + ms)));
  expect(encodeEvent('a', [numbers, dates])).toEqual(Buffer.from(encode(['a', [numbers, dates]])));
});

it.each([
  [
    new Map([
      [1, 2],
      [Symbol(), 3],
    ]),
    'data.keys()[1] is a symbol',
  ],
  [
    new Map([
      [1, 2],
      [3, Symbol()],
    ]),
    'data.values()[1] is a symbol',
  ],
  [new Set([1, 2, Symbol()]), 'data.values()[2] is a symbol'],
  [{ 'a b': Symbol() }, 'data["a b"] is a symbol'],
  [{ ['a_'.repeat(75)]: { ['b_'.repeat(75)]: Symbol() } }, `.${'b_'.repeat(22)}... is a symbol`],
  [
    {
      save() {},
      toJSON() {
        return this;
      },
    },
    'data.toJSON().save is a function',
  ],
  [{ toJSON: throwing('no reason') }, 'no reason'],
  [new Float32Array(1), 'data is a Float32Array'],
])('the problem with %o is named', (data, problem) => {
  expect(() => encodeEvent('a', data)).toThrow(problem);
});

it('a function with a toJSON() is sent as its result', () => {
  expect(decodeEvent(encodeEvent('a', [Object.assign(() => {}, { toJSON: () => 1 })])).data).toEqual([1]);
});

it.each([
  ['a bigint', 2n ** 8_000n, 101],
  ['a typed array', new Float32Array(1_000), 3 + 3 * 1_000 + 990 + 900],
  ['a text', 'é'.repeat(200), 3 + 200],
  ['a set', new Set(Array(500).keys()), 101],
])('%s that cannot fit is refused before it is converted', (_, data, bytes) => {
  expect(() => encodeEvent('a', data, undefined, { maxBytes: 100, payloads: 'lenient' })).toThrow(
    `at least ${bytes} bytes`,
  );
});

it('a handler that fails with a falsy value gives its caller an Error', () => {
  expect(() => decodeReply(encodeEvent('error', 0))).toThrow('The handler failed with 0.');
});

const convert = (data, maxBytes = 100) => toJsonValue('a', data, maxBytes, 'emit');

describe('with "payloads" set to "json"', () => {
  it.each([
    ['a text', 'abc', 4],
    ['an object', { ab: 1, omitted: undefined }, 5],
    ['an array', [1, [2]], 4],
    ['a Buffer', Buffer.of(1, 200), 3],
    ['an array without elements', Array(50), 1 + 50],
  ])('the conversion of %s stops at the least size of its encoding', (_, data, bytes) => {
    expect(convert(data, bytes)).toEqual(JSON.parse(JSON.stringify(data)));
    expect(() => convert(data, bytes - 1)).toThrow(`at least ${bytes} bytes`);
  });

  it.each([
    [new Error('No.'), 'the conversion failed: No.'],
    ['No.', 'a getter or toJSON() threw'],
  ])('what a toJSON() throws is the cause', (cause, text) => {
    expect(errorOf(() => convert({ toJSON: throwing(cause) }))).toMatchObject({
      cause,
      message: expect.stringContaining(text),
    });
  });

  it('a value that JSON refuses is named by its path, and is no cause', () => {
    const { message, cause } = errorOf(() => convert({ ids: [1, 2n] }));
    expect([message, cause]).toEqual([expect.stringContaining('data.ids[1] is a BigInt'), undefined]);
  });

  it.runIf(JSON.rawJSON)('raw JSON is parsed', () => {
    expect(convert([JSON.rawJSON('1e3')])).toEqual([1_000]);
  });
});
