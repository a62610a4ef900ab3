import { runInNewContext, runInThisContext } from 'node:vm';
import { encode, encodeTimeSpecToTimestamp, ExtData } from '@msgpack/msgpack';
import * as fc from 'fast-check';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { decodeEvent, writeEvent } from '../../../../lib/nest/codec/event-codec.js';
import { GwyhClientProxy } from '../../../../lib/nest/client/gwyh.client.js';
import { GwyhMessageTooLargeError } from '../../../../lib/shared/errors.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';
import { list } from './generated-data.js';

const roundTrip = data => decodeEvent(writeEvent('p', data)).data;
const errorData = (name, message, more = {}) => ({ name, message, stack: expect.any(String), ...more });

describe.each([
  ['this realm', source => runInThisContext(`(${source})`)],
  ['another realm', source => runInNewContext(`(${source})`, { Buffer, URLSearchParams, Headers, Blob, DOMException })],
])('a value from %s', (_, evaluate) => {
  it.each([
    ['{ a: {}, b: [] }', { a: {}, b: [] }],
    ['new Date(7)', new Date(7)],
    ['new (class extends Date {})(7)', new Date(7)],
    ['Buffer.from("ab")', Buffer.from('ab')],
    ['Uint8Array.of(1)', Uint8Array.of(1)],
    ['new Map([[[1], undefined]])', new Map([[[1], undefined]])],
    ['new Set([null, undefined])', new Set([null, undefined])],
    ['/a+\\//gi', '/a+\\//gi'],
    ['[Object(1), Object("ab"), Object(false), Object(2n)]', [1, 'ab', false, 2n]],
    [
      'Object.assign(new TypeError("a", { cause: 1 }), { code: 2 })',
      errorData('TypeError', 'a', { cause: 1, code: 2 }),
    ],
    [
      'new AggregateError([new Error("b")], "a")',
      errorData('AggregateError', 'a', { errors: [errorData('Error', 'b')] }),
    ],
    ['new DOMException("a", "AbortError")', errorData('AbortError', 'a')],
    ['new (class Flushed { describe() {} })', {}],
    ['new (class Patch { name; get label() {} })', {}],
    ['new (class { a = 1; toJSON() { return this; } })', { a: 1 }],
    ['Object.assign(Buffer.alloc(1), { toJSON: () => 1 })', 1],
  ])('arrives: %s', (source, expected) => {
    expect(roundTrip(evaluate(source))).toStrictEqual(expected);
  });

  it.each(['Array', 'Map', 'Set', 'Date', 'Uint8Array', 'Float32Array', 'Error', 'RegExp', 'WeakMap'])(
    'uses the toJSON() of a subclass of %s',
    base => expect(roundTrip(evaluate(`new (class extends ${base} { toJSON() { return 5; } })`))).toBe(5),
  );

  it.each([
    'new WeakMap()',
    'new WeakSet()',
    'new WeakRef({})',
    'new Map([[1, 2]]).keys()',
    '(function* () {})()',
    'new Proxy(new Set([1]), {})',
    'new Intl.Locale("de")',
    'new URLSearchParams("a=1")',
    'new Headers({ a: "1" })',
    'new Blob(["a"])',
    'new (class { #id = 1; id() { return this.#id; } })',
    'new (class { get id() { return 1; } })',
    'Object.create({ id: 1 })',
    'new (class { note; #id = 1; id() { return this.#id; } })',
  ])('is refused rather than sent as {}: %s', source => {
    expect(() => roundTrip({ 'a\n': [evaluate(source)] })).toThrow(/data\["a\\n"]\[0] \(.*would arrive as {}/);
  });

  it('is refused if it has only symbol keys', () => {
    expect(() => roundTrip(evaluate('{ price: { [Symbol.for("gt")]: 5 } }'))).toThrow(
      'data.price has only symbol keys',
    );
    expect(roundTrip(evaluate('{ a: 1, [Symbol()]: 2 }'))).toStrictEqual({ a: 1 });
    expect(roundTrip(evaluate('Object.defineProperty({}, Symbol(), { value: 1 })'))).toStrictEqual({});
  });
});

describe('an event', () => {
  it('keeps lone surrogates', async () => {
    const texts = fc.string({
      unit: fc.constantFrom('a', 'é', '\ud83d', '\ude00', '\ufffd', '\ud7ff'),
      size: 'medium',
    });
    await fc.assert(fc.property(texts, text => void expect(roundTrip({ [text]: text })).toEqual({ [text]: text })));
  });

  it('keeps the values and order of keys next to integer keys', () => {
    const data = { 1: 'a', 900: new Date(1), z: 1.5, '"\\': [], '': null, '07': { 300: 1n } };
    expect(Object.entries(roundTrip(data))).toEqual(Object.entries(data));
    expect(() => decodeEvent(encode(['p', JSON.parse('{"900":1,"__proto__":{}}')]))).toThrow('__proto__');
  });

  it('keeps the strings of a large event apart', () => {
    const data = list(20_000, i => [`é${i}`, `Ã©${i}`, `${i % 7}`]).flat();
    expect(roundTrip(data).join() === data.join()).toBe(true);
  });

  it('refuses headers in a Map', () => {
    expect(() => writeEvent('p', 1, new Map([['a', 'b']]))).toThrow('plain object');
  });

  it.each([-5, 2 ** 31, 2 ** 36])('rounds a timestamp in second %d down', sec => {
    const timestamp = new ExtData(-1, encodeTimeSpecToTimestamp({ sec, nsec: 41_999_999 }));
    expect(decodeEvent(encode(['p', timestamp])).data).toEqual(new Date(sec * 1_000 + 41));
  });

  it('is delivered without the additions of a later version, unless they are in its data', () => {
    const unknown = new ExtData(77, new Uint8Array(3));
    expect(decodeEvent(encode(['p', 1, null, unknown, 5]))).toEqual({ pattern: 'p', data: 1 });
    expect(decodeEvent(encode(['p', 1, { a: 1, b: unknown, c: 'c' }, []])).metadata).toStrictEqual({ c: 'c' });
    expect(() => decodeEvent(encode(['p', unknown]))).toThrow('type 77 is unknown');
  });
});

describe('the size limit', () => {
  it('is exact', async () => {
    await fc.assert(
      fc.property(fc.array(fc.oneof(fc.string({ unit: 'binary' }), fc.double(), fc.uint8Array())), values => {
        for (const data of [values, new Set([new Map([[1, new Set(values)]])])]) {
          const { length } = writeEvent('p', data);
          expect(writeEvent('p', data, undefined, length)).toHaveLength(length);
          expect(() => writeEvent('p', data, undefined, length - 1)).toThrow(GwyhMessageTooLargeError);
        }
      }),
    );
  });

  it("stops emit() at the value that passes the node's limit", async () => {
    const node = new NodeCluster().create({ maxMessageBytes: 2_500 });
    let encoded = 0;
    const rows = list(100, () => ({ toJSON: () => Buffer.alloc(1_000, encoded++) }));
    await expect(lastValueFrom(new GwyhClientProxy(node).emit('p', rows))).rejects.toThrow('limit is 2500');
    expect(encoded).toBe(3);
  });

  it('ends data that expands exponentially', () => {
    let data = [];
    for (let i = 0; i < 60; i++) data = [data, data];
    expect(() => writeEvent('p', data, undefined, 10_000)).toThrow(GwyhMessageTooLargeError);
  });

  it('does not hide a cycle', () => {
    const error = new Error('x'.repeat(5_000));
    error.cause = error;
    expect(() => writeEvent('p', error, undefined, 50_000)).toThrow('data.cause is a circular reference');
  });
});
