import { describe, expect, it } from 'vitest';
import { PayloadEncoder } from '../../../../lib/nest/codec/payload-encoder.js';
import { decodeEvent } from '../../../../lib/nest/codec/event-codec.js';
import { GwyhEncodeError, GwyhMessageTooLargeError } from '../../../../lib/index.js';
import { MemoryLogger } from '../memory-logger.js';

const MAX_BYTES = 100_000;

function setUp(mode: 'lenient' | 'strict' = 'lenient') {
  const logger = new MemoryLogger();
  const encoder = new PayloadEncoder(mode, logger);
  const emit = (data, pattern = 'p') =>
    decodeEvent(encoder.encodeMessage(pattern, data, undefined, MAX_BYTES, 'emit')).data;
  return { encoder, emit, warnings: logger.lines };
}

const viaJson = value => JSON.parse(JSON.stringify(value));

function circular(create) {
  const node = {};
  return (node.self = create(node));
}

const LOSSY = [
  ['a function', () => {}, 'data.side is a function'],
  ['a symbol in an array', [1, Symbol('s')], 'data.side[1] is a symbol'],
  ['a filter with symbol keys', { age: { [Symbol.for('gt')]: 18 } }, 'data.side.age has only symbol keys'],
  ['URLSearchParams', new URLSearchParams('a=1'), 'data.side (URLSearchParams)'],
  ['a Response', new Response(''), 'data.side (Response)'],
  ['an invalid Date', new Date(NaN), 'data.side is an invalid Date'],
  ['a Promise', Promise.resolve(), 'data.side is a Promise'],
  ['a typed array', Float32Array.of(1, 2), 'data.side is a Float32Array'],
  ['an ArrayBuffer', new ArrayBuffer(2), 'data.side is an ArrayBuffer'],
  ['a Map with a cycle', circular(node => new Map([[1, node]])), 'is a circular reference'],
  ['five nested Sets', [1, 2, 3, 4, 5].reduce(inner => new Set([inner]), 0), 'is nested deeper than 4'],
];

describe.each(LOSSY)('%s', (_, side, problem) => {
  const data = { id: 7, side, after: 'x' };

  it('is sent as JSON would, with one warning that names the path', () => {
    const { emit, warnings } = setUp();
    for (let i = 0; i < 2; i++) expect(emit(data)).toStrictEqual(viaJson(data));
    expect(warnings).toEqual([expect.stringContaining(problem)]);
  });

  it('is refused in strict mode, except in an error reply', () => {
    const { emit, encoder } = setUp('strict');
    expect(() => emit(data)).toThrow(problem);
    expect(() => encoder.encodeReply('p', data, MAX_BYTES)).toThrow(problem);
    expect(decodeEvent(encoder.encodeError(data, MAX_BYTES)).data).toStrictEqual(viaJson(data));
  });
});

it.each([
  ['has a method', { code: 1, retry() {} }, { cause: { code: 1 } }],
  ['is circular', circular(node => ({ a: node, b: node })), {}],
  ['is too large', 'x'.repeat(MAX_BYTES), {}],
  ['throws', { toJSON: () => JSON.parse('') }, {}],
])('sends an error whose cause %s', (_, cause, expected) => {
  const { emit, warnings } = setUp();
  const error = Object.assign(new Error('failed', { cause }), { stack: 'trace', code: 2 });
  const keys = new Set([1]);
  expect(emit({ errors: Array.from({ length: 12 }, () => error), keys })).toMatchObject({ keys });
  expect(emit(error)).toStrictEqual({ name: 'Error', message: 'failed', stack: 'trace', code: 2, ...expected });
  expect(warnings).toHaveLength(1);
});

it('leaves out a key __proto__', () => {
  expect(setUp().emit(JSON.parse('{"a":1,"__proto__":{"b":2}}'))).toStrictEqual({ a: 1 });
});

it('refuses what JSON refuses, and a collection that is too large', () => {
  const { emit, warnings } = setUp();
  expect(() => emit(circular(node => ({ node })))).toThrow(GwyhEncodeError);
  expect(() => emit(new Set(['x'.repeat(MAX_BYTES)]))).toThrow(GwyhMessageTooLargeError);
  expect(warnings).toEqual([]);
});

it('warns for each pattern, up to a limit, and not for intact data', () => {
  const { emit, warnings } = setUp();
  emit({ at: new Date(), error: new Error('a'), ids: new Map([[1, 2n]]) });
  expect(warnings).toEqual([]);
  for (let i = 0; i < 150; i++) expect(emit(() => {}, `user.${i}`)).toBeUndefined();
  expect(warnings).toHaveLength(100);
  expect(warnings.at(-1)).toMatch(/"user.99".*Further patterns/);
});

it('shows only the enumerable properties of an Error in a reply', () => {
  const { encoder } = setUp();
  const value = { error: Object.assign(new Error('secret', { cause: 'secret' }), { code: 1 }) };
  expect(decodeEvent(encoder.encodeReply('p', value, MAX_BYTES)).data).toStrictEqual({ error: { code: 1 } });
});
