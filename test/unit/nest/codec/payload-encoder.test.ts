import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { PayloadEncoder } from '../../../../lib/nest/codec/payload-encoder.js';
import { decodedBytes, decodeEvent, isRouted } from '../../../../lib/nest/codec/event-codec.js';
import { decodeReply } from '../../../../lib/nest/codec/request-codec.js';
import { GwyhEncodeError, GwyhMessageTooLargeError } from '../../../../lib/index.js';

const MAX_BYTES = 100_000;

function setUp(mode = 'lenient') {
  const encoder = new PayloadEncoder(mode);
  const emit = (data, pattern = 'p') => decodeEvent(encoder.encodeMessage(pattern, { data }, MAX_BYTES, 'emit')).data;
  return { encoder, emit };
}

const viaJson = value => JSON.parse(JSON.stringify(value));

function circular(create) {
  const node = {};
  return (node.self = create(node));
}

const CONVERTED = [
  ['a function', () => {}, 'data.side is a function'],
  ['a symbol in an array', [1, Symbol('s')], 'data.side[1] is a symbol'],
  ['an invalid Date', new Date(NaN), 'data.side is an invalid Date'],
  ['a typed array', Float32Array.of(1, 2), 'data.side is a Float32Array'],
  ['an empty typed array', new Float32Array(0), 'data.side is a Float32Array'],
];

const secrets = new WeakMap();
class Opaque {
  get id() {
    return secrets.get(this);
  }
}

const REFUSED = [
  ['an object with state behind a getter', new Opaque(), 'data.side (Opaque)'],
  ['a filter with symbol keys', { age: { [Symbol.for('gt')]: 18 } }, 'data.side.age has only symbol keys'],
  ['URLSearchParams', new URLSearchParams('a=1'), 'data.side (URLSearchParams)'],
  ['a Response', new Response(''), 'data.side (Response)'],
  ['a Promise', Promise.resolve(), 'data.side is a Promise'],
  ['an ArrayBuffer', new ArrayBuffer(2), 'data.side is an ArrayBuffer'],
  ['a DataView', new DataView(new ArrayBuffer(2)), 'data.side is a DataView'],
  ['a Map with a cycle', circular(node => new Map([[1, node]])), 'is a circular reference'],
  ['five nested Sets', [1, 2, 3, 4, 5].reduce(inner => new Set([inner]), 0), 'is nested deeper than 4'],
];

it.each(CONVERTED)('sends %s as JSON would, unless the mode is strict', (_, side, problem) => {
  const data = { id: 7, side, after: 'x' };
  expect(setUp().emit(data)).toStrictEqual(viaJson(data));
  expect(() => setUp('strict').emit(data)).toThrow(problem);
});

it('sends a DTO whose optional fields are all absent, whatever a getter derives from them', () => {
  class PageQuery {
    get skip() {
      return ((this.page ?? 1) - 1) * 20;
    }
  }
  expect(setUp().emit(new PageQuery())).toStrictEqual({});
});

describe.each(REFUSED)('%s', (_, side, problem) => {
  const data = { id: 7, side, after: 'x' };

  it.each(['lenient', 'strict'])('is refused in %s mode, except in an error reply', mode => {
    const { emit, encoder } = setUp(mode);
    expect(() => emit(data)).toThrow(problem);
    expect(() => encoder.encodeReply('p', data, MAX_BYTES)).toThrow(problem);
    expect(decodeEvent(encoder.encodeError(data, MAX_BYTES)).data).toStrictEqual(viaJson(data));
  });

  it('is sent as JSON would if it is part of an Error', () => {
    const error = Object.assign(new Error('failed'), data);
    expect(setUp().emit({ error }).error).toMatchObject({ message: 'failed', ...viaJson(data) });
    expect(roundTrip({ error }).error).toMatchObject(viaJson(data));
  });
});

it.each([
  ['has a method', { code: 1, retry() {} }, { cause: { code: 1 } }],
  ['is circular', circular(node => ({ a: node, b: node })), {}],
  ['is too large', 'x'.repeat(MAX_BYTES), {}],
  ['throws', { toJSON: () => JSON.parse('') }, {}],
])('sends an error whose cause %s', (_, cause, expected) => {
  const { emit } = setUp();
  const error = Object.assign(new Error('failed', { cause }), { stack: 'trace', code: 2 });
  const keys = new Set([1]);
  expect(emit({ errors: Array.from({ length: 12 }, () => error), keys })).toMatchObject({ keys });
  expect(emit(error)).toStrictEqual({ name: 'Error', message: 'failed', stack: 'trace', code: 2, ...expected });
});

it('leaves out a key __proto__', () => {
  expect(setUp().emit(JSON.parse('{"a":1,"__proto__":{"b":2}}'))).toStrictEqual({ a: 1 });
});

it('refuses what JSON refuses, and a collection that is too large', () => {
  const { emit } = setUp();
  expect(() => emit(circular(node => ({ node })))).toThrow(GwyhEncodeError);
  expect(() => emit(new Set(['x'.repeat(MAX_BYTES)]))).toThrow(GwyhMessageTooLargeError);
});

it('keeps only the enumerable properties of an Error in the data of a reply', () => {
  const { encoder } = setUp();
  const value = { error: Object.assign(new Error('secret', { cause: 'secret' }), { code: 1 }) };
  expect(decodeEvent(encoder.encodeReply('p', value, MAX_BYTES)).data).toStrictEqual({ error: { code: 1 } });
});

const roundTrip = value => decodeReply(setUp().encoder.encodeReply('p', value, MAX_BYTES));

describe('an Error in a reply', () => {
  it('has its name and message, the same JSON as on NATS, and no stack or cause', () => {
    const inner = new RangeError('inner');
    const value = { error: Object.assign(new TypeError('outer', { cause: 'secret' }), { code: 1, inner }) };
    const reply = roundTrip(value);
    expect(JSON.stringify(reply)).toBe(JSON.stringify(value));
    expect(Object.getOwnPropertyNames(reply.error)).toEqual(['code', 'inner', 'name', 'message']);
    expect([reply.error.name, reply.error.message]).toEqual(['TypeError', 'outer']);
    expect([reply.error.inner.name, reply.error.inner.message]).toEqual(['RangeError', 'inner']);
  });

  it('keeps an enumerable name enumerable', () => {
    const reply = roundTrip(Object.assign(new Error('text'), { name: 'Own' }));
    expect([JSON.stringify(reply), reply.message]).toEqual(['{"name":"Own"}', 'text']);
  });

  it('gets its own message inside a Map, and after a collection that was left out', () => {
    const cycle = new Set([new Error('dropped')]);
    cycle.add(cycle);
    const [, map, last] = roundTrip([
      Object.assign(new Error('first'), { cycle }),
      new Map([[1, new Error('in a map')]]),
      new Error('last'),
    ]);
    expect([map.get(1).message, last.message]).toEqual(['in a map', 'last']);
  });

  it('has its message when it is the failure', () => {
    const payload = setUp().encoder.encodeError(new Error('failed'), MAX_BYTES);
    expect(() => decodeReply(payload)).toThrow(expect.toSatisfy(error => error.message === 'failed'));
  });

  it('arrives without a message that would exceed the size limit', () => {
    const reply = roundTrip(Object.assign(new Error('x'.repeat(MAX_BYTES)), { code: 1 }));
    expect(Object.getOwnPropertyNames(reply)).toEqual(['code']);
  });
});

it('marks an event as routed unless only the mark exceeds the size limit', () => {
  const { encoder } = setUp();
  const encode = maxBytes => encoder.encodeMessage('p', { data: 'text' }, maxBytes, 'emit').slice();
  const payloads = [10, 9, 8].map(encode);
  expect(payloads.map(payload => [payload.length, isRouted(payload, 0)])).toEqual([
    [10, true],
    [8, false],
    [8, false],
  ]);
  for (const payload of payloads) expect(decodeEvent(payload)).toEqual({ pattern: 'p', data: 'text' });
  expect(() => encode(7)).toThrow('at least 8 bytes');
});

const bytesPerElement = data => {
  const payload = setUp('json').encoder.encodeMessage('p', { data }, MAX_BYTES, 'send');
  decodeEvent(payload);
  return Math.round(decodedBytes(payload) / data.length);
};

describe('in JSON mode', () => {
  it.each([
    ...[...CONVERTED, ...REFUSED].map(([title, value]) => [title, value]),
    ['a Date', new Date(86_400_000)],
    ['a Buffer', Buffer.of(0, 200)],
    ['a Uint8Array', Uint8Array.of(1, 2)],
    ['a Set', new Set([1])],
    ['a RegExp', /a/],
    ['an Error', Object.assign(new Error('secret'), { code: 1 })],
    ['numbers that JSON lacks', [NaN, -Infinity, -0]],
    ['a toJSON() that reads its key', { toJSON: key => key }],
    ['a toJSON() without a result', { toJSON() {} }],
  ])('%s arrives as after JSON, in a message, a reply and an error', (_, side) => {
    const { emit, encoder } = setUp('json');
    const data = { id: 7, side };
    expect(emit(data)).toStrictEqual(viaJson(data));
    expect(decodeReply(encoder.encodeReply('p', data, MAX_BYTES))).toStrictEqual(viaJson(data));
    expect(decodeEvent(encoder.encodeError(data, MAX_BYTES)).data).toStrictEqual(viaJson(data));
  });

  it('any value arrives as after JSON, unless its encoding passes the limit', async () => {
    const { encoder } = setUp('json');
    const flags = { withBoxedValues: true, withDate: true, withMap: true, withNullPrototype: true };
    const anything = fc.anything({ ...flags, withSparseArray: true, withTypedArray: true, withUnicodeString: true });
    const buffer = fc.uint8Array().map(bytes => Buffer.from(bytes));
    // JSON refuses the elements of a BigInt64Array.
    const values = fc
      .tuple(anything, buffer)
      .filter(value => !/__proto__|Big(Int|Uint)64Array/.test(fc.stringify(value)));
    await fc.assert(
      fc.property(values, value => {
        const expected = setUp().encoder.encodeReply('p', viaJson(value), Infinity).slice();
        expect(encoder.encodeReply('p', value, expected.length)).toEqual(expected);
        expect(() => encoder.encodeReply('p', value, expected.length - 1)).toThrow(GwyhMessageTooLargeError);
      }),
    );
  });

  it("uses the application's own toJSON() of Buffers and bigints", () => {
    const spy = vi.spyOn(Buffer.prototype, 'toJSON').mockReturnValue('bytes');
    // oxlint-disable-next-line no-extend-native
    BigInt.prototype.toJSON = () => 'big';
    onTestFinished(() => void (spy.mockRestore(), delete BigInt.prototype.toJSON));
    expect(setUp('json').emit([Buffer.alloc(2 * MAX_BYTES), 1n])).toEqual(['bytes', 'big']);
  });

  it('omits a property named __proto__', () => {
    const { emit } = setUp('json');
    expect(emit(JSON.parse('{"__proto__":{"isAdmin":true},"id":1}'))).toStrictEqual({ id: 1 });
  });

  it('stops reading at the size limit', () => {
    const { encoder, emit } = setUp('json');
    let reads = 0;
    const rows = Array(1_000).fill({ toJSON: () => (reads++, 'x'.repeat(MAX_BYTES / 10)) });
    expect(() => emit(rows)).toThrow(/^Cannot emit "p": the message has at least/);
    expect(() => encoder.encodeReply('p', rows, MAX_BYTES)).toThrow(GwyhMessageTooLargeError);
    expect(() => encoder.encodeError(rows, MAX_BYTES)).toThrow(GwyhMessageTooLargeError);
    expect(reads).toBe(30);
  });

  it('a decoded Buffer counts as less memory than an array of other values', () => {
    expect([Buffer.alloc(10_000, 200), Array(10_000).fill('a')].map(bytesPerElement)).toEqual([14, 34]);
  });

  it('converts the payload itself', () => {
    const payloads = [undefined, null, () => {}, new Date(0)];
    expect(payloads.map(data => setUp('json').emit(data))).toEqual([
      undefined,
      null,
      undefined,
      '1970-01-01T00:00:00.000Z',
    ]);
  });

  it('refuses what JSON refuses, except in an error, and keeps the size limit', () => {
    const { emit, encoder } = setUp('json');
    expect(() => emit({ id: 1n })).toThrow(/^Cannot emit "p": "payloads" is "json".*BigInt/);
    expect(() =>
      encoder.encodeReply(
        'p',
        circular(node => ({ node })),
        MAX_BYTES,
      ),
    ).toThrow(GwyhEncodeError);
    expect(decodeEvent(encoder.encodeError({ id: 1n }, MAX_BYTES)).data).toEqual({ id: 1n });
    expect(() => emit(Buffer.alloc(MAX_BYTES / 2, 255))).toThrow(GwyhMessageTooLargeError);
  });
});
