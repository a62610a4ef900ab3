import { describe, expect, it, vi } from 'vitest';
import { ClassList } from '../../../../lib/cache/values/class-list.js';
import { classify } from '../../../../lib/cache/values/classify.js';
import { fingerprintOf } from '../../../../lib/cache/values/fingerprint.js';
import { ValueCodec } from '../../../../lib/cache/values/value-codec.js';

class Row {
  id = 1;
}
class Other {
  id = 1;
}
class Secret {
  #id = 1;
  name = 'a';
  read() {
    return this.#id;
  }
}
class Tagged {
  id = 1;
  get [Symbol.toStringTag]() {
    return 'Decimal';
  }
}
class Empty {
  read() {}
}
const classes = new ClassList([Row]);
const define = (descriptor, name = 'a') => Object.defineProperty({}, name, { enumerable: true, ...descriptor });
const cycle = depth => {
  const root = { next: {} };
  root.next.next = depth === 0 ? root : root.next;
  return root;
};

it.each([
  ['plain', { a: [1, new Date(0), Buffer.of(1), null] }],
  ['listed', [Object.assign(new Row(), { constructor: Row })]],
  ['plain', ['x'.repeat(97), []]],
  ['too-large', ['x'.repeat(98), []]],
  ['too-large', { ['x'.repeat(100)]: {} }],
  ['unlisted', [new Other()]],
  ...[
    Object.preventExtensions({}),
    Object.assign(new Date(0), { a: 1 }),
    Object.create(Date.prototype),
    Object.create(Array.prototype),
    define({ value: 1 }),
    define({ value: 1, writable: true, enumerable: false }),
    { [Symbol('a')]: 1 },
    { a: Symbol('a') },
    { constructor: Row },
    Object.assign(new Row(), { constructor: Other }),
    Object.assign(new Row(), { type: Row }),
  ].map(value => ['doubtful', value]),
])('with a limit of 100 bytes, a value is %s (%#)', (kind, value) => {
  expect(classify(value, classes, 100)).toBe(kind);
});

describe('a fingerprint', () => {
  it.each([
    [1, '1'],
    [1, 1n],
    [new Date(0), new Date(1)],
    [new Date(0), Object.assign(new Date(0), { a: 1 })],
    [Buffer.of(1), Buffer.of(2)],
    [Buffer.of(1), Uint8Array.of(1)],
    [new Set([1]), new Set([2])],
    [new Map([[1, 1]]), new Map([[1, 2]])],
    [{ a: 1 }, define({ value: 1, writable: true, enumerable: false })],
    [{ a: 1 }, Object.freeze({ a: 1 })],
    [{ id: 1 }, new Other()],
    [cycle(0), cycle(1)],
  ])('tells two values apart (%#)', (a, b) => {
    expect(fingerprintOf(a, classes)).not.toBe(fingerprintOf(b, classes));
  });

  it('does not depend on the order of fields', () => {
    expect(fingerprintOf({ a: 1, b: 2 }, classes)).toBe(fingerprintOf({ b: 2, a: 1 }, classes));
  });

  it.each([
    [cycle],
    [Symbol('a')],
    [{ [Symbol('a')]: 1 }],
    [define({ get: () => 1 })],
    [new Secret()],
    [Object.create({})],
  ])('is refused for what is not data (%#)', value => expect(() => fingerprintOf(value, classes)).toThrow('Not data'));
});

it.each([
  [{ a: [cycle] }, 'Its part ".a[0]" is a function.'],
  [{ a: Symbol('a') }, 'is a symbol.'],
  [{ row: new Other(), a: new Proxy({}, {}) }, 'Its part ".a" is a Proxy.'],
  [Object.create(null), 'The value has no prototype.'],
  [define({ get: () => 1 }), 'with a getter'],
  [{ [Symbol('a')]: 1 }, 'with a getter, a symbol'],
  [define({ value: 1, enumerable: false }), 'not enumerable'],
  [new Secret(), '"Secret", which has #private'],
  [new Empty(), '"Empty" without properties'],
  [
    [/a/, Buffer.of(1), cycle(0), new Row(), new Tagged(), new Other()],
    '"[4]" is an instance of "Decimal". Add that class',
  ],
  [new Set([Object.assign(new Other(), { constructor: Other })]), '"[0]" is an instance of "Other". Add that class'],
  [new Map([['k', Object.freeze({})]]), '"[0][1]" is frozen.'],
])('a value that cannot travel is explained (%#)', (value, text) => {
  expect(new ValueCodec([Row], 1_000).encode(value)).toEqual({
    reason: 'class',
    obstacle: expect.stringContaining(text),
  });
});

it('a revive function that changes the data is named, although it restores the class', () => {
  const { obstacle } = new ValueCodec([], 1_000).encode([new Other()], () => [Object.assign(new Other(), { id: 2 })]);
  expect(obstacle).toMatch(/^If it has a "revive" function/);
});

it('a proxy of plain data is refused, and null is never revived', () => {
  const [codec, revive] = [new ValueCodec([], 1_000), vi.fn<() => void>()];
  expect(codec.encode(new Proxy({}, {})).obstacle).toContain('It holds a Proxy');
  const encoded = codec.encode(null, revive);
  expect([encoded.fingerprint, codec.decode(encoded, revive), revive.mock.calls]).toEqual([undefined, null, []]);
});

it.each([[Buffer.alloc(101)], [new Set(['x'.repeat(101)])], [['x'.repeat(101), []]]])(
  'a value above the limit is refused (%#)',
  value => {
    expect(new ValueCodec([], 100).encode(value)).toEqual({ reason: 'size' });
  },
);

it('maps and sets keep their listed instances, and their cycles', () => {
  const [codec, row] = [new ValueCodec([Row], 1_000), Object.assign(new Row(), { constructor: Row })];
  const [map, set] = [new Map([[row, new Row()]]), new Set([row])];
  map.set('self', map);
  set.add(set);
  const arrived = codec.decode(codec.encode({ map, set }));
  expect(arrived).toStrictEqual({ map, set });
  expect([...arrived.set][0].constructor).toBe(Row);
});
