import { createSecretKey } from 'node:crypto';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { types } from 'pg';
import { ScriptTarget, transpile } from 'typescript';
import { expect, it } from 'vitest';
import { startPair } from '../../support/nodes/cache-cluster.js';

class Entity {
  id = 1;
}
class Rows extends Array {}
class Index extends Map {}
class Moment extends Date {}
class Guarded {
  id = 1;
  set a(_value) {
    throw new Error('A copy must run no setter.');
  }
}
const states = new WeakMap();
const stateOf = owner => states.get(owner);
class Handle {
  read() {
    return stateOf(this);
  }
}
class Price {
  currency = 'EUR';
  constructor(amount) {
    states.set(this, amount);
  }
  get amount() {
    return states.get(this);
  }
}
const SYMBOL = Symbol('field');

const define = (object, name, value, enumerable = true) =>
  Object.defineProperty(object, name, { value, enumerable, writable: true, configurable: true });
const addField = (object, value, name) => define(object, name, value);
const addElement = (array, value) => array.push(value);
const addEntry = (map, value, name) => map.set(name === 'a' ? value : name, value);

/** How to create each kind of object, and how to put a value into it. */
const KINDS = [
  [() => ({}), addField],
  [() => ({}), (object, value, name) => define(object, name, value, false)],
  [() => Object.create(null), addField],
  [() => Object.fromEntries(Array.from({ length: 130 }, (_, i) => [`word${i}`, 'text'])), addField],
  [() => new Entity(), addField],
  [() => new Guarded(), addField],
  [() => [], addElement],
  [() => Array(2), addField],
  [() => new Rows(), addElement],
  [() => runInNewContext('[]'), addElement],
  [() => new Map(), addEntry],
  [() => new Index(), addEntry],
  [() => new Set(), (set, value) => set.add(value)],
  [() => new Date(5), () => {}],
  [() => new Moment(5), addField],
  [() => /a/g, addField],
  [() => Buffer.from('abc'), () => {}],
  [() => new Float64Array([1, 2]), () => {}],
  [() => new URL('https://example.com/?a=1'), () => {}],
];

/** Each object refers to any others by their index, which gives cycles and shared parts. */
const graphs = fc.array(
  fc.record({
    kind: fc.nat(KINDS.length - 1),
    lock: fc.constantFrom(undefined, undefined, undefined, 'freeze', 'seal'),
    fields: fc.array(fc.tuple(fc.constantFrom('a', 'b', '7', '__proto__', SYMBOL), fc.oneof(fc.nat(), fc.string()))),
  }),
  { minLength: 1, maxLength: 8 },
);

function build(graph) {
  const objects = graph.map(({ kind }) => KINDS[kind][0]());
  for (const [i, { kind, fields, lock }] of graph.entries()) {
    for (const [name, value] of fields)
      KINDS[kind][1](objects[i], typeof value === 'number' ? objects[value % objects.length] : value, name);
    if (lock && !ArrayBuffer.isView(objects[i]) && !(objects[i] instanceof URL)) Object[lock](objects[i]);
  }
  return objects[0];
}

/** Every object that a reader can reach. */
function partsOf(root) {
  const parts = new Set([root]);
  for (const part of parts) {
    if (part instanceof URL) continue;
    const members = part instanceof Map ? [...part].flat() : part instanceof Set ? [...part] : [];
    for (const child of [...members, ...Reflect.ownKeys(part).map(name => part[name])])
      if (typeof child === 'object') parts.add(child);
  }
  return [...parts];
}

/** Lists the parts with their classes, their properties' attributes, and which of them are the same object. */
function describe(root) {
  const parts = partsOf(root);
  const show = value => (typeof value === 'object' ? parts.indexOf(value) : value);
  return parts.map(part => {
    if (part instanceof URL) return part.href;
    const properties = Reflect.ownKeys(part).map(name => {
      const { value, ...attributes } = Object.getOwnPropertyDescriptor(part, name);
      return [name, show(value), attributes];
    });
    const members = part instanceof Map || part instanceof Set ? [...part.entries()].flat().map(show) : [];
    const time = part instanceof Date ? part.getTime() : undefined;
    return [Object.getPrototypeOf(part)?.constructor.name, Object.isExtensible(part), properties, members, time];
  });
}

function changeEverything(root) {
  for (const part of partsOf(root)) {
    if (part instanceof URL) part.searchParams.set('a', 'changed');
    else if (ArrayBuffer.isView(part)) part.fill(9);
    else {
      if (part instanceof Date) part.setTime(9);
      if (part instanceof Map || part instanceof Set) part.clear();
      for (const name of Reflect.ownKeys(part)) if (!Reflect.deleteProperty(part, name)) Reflect.set(part, name, 9);
      Reflect.set(part, 'added', 9);
      Reflect.setPrototypeOf(part, Entity.prototype);
    }
  }
}

it('each read equals the loaded value, whatever its loader and earlier readers have changed since', async () => {
  const { a, warnings } = await startPair();
  let runs = 0;
  const property = fc.property(graphs, async graph => {
    const key = `graph:${runs++}`;
    const expected = describe(build(graph));
    const loaded = build(graph);
    const read = async () => {
      const value = await a.wrap(key, async () => loaded);
      expect(describe(value)).toEqual(expected);
      changeEverything(value);
    };
    await Promise.all([read(), read()]);
    changeEverything(loaded);
    await read();
    await a.transaction(read);
    await read();
  });
  await fc.assert(property, { numRuns: 200 });
  expect([a.stats().loads, warnings]).toEqual([runs, []]);
});

it('the readers within one transaction get their own copies of its load', async () => {
  const { a } = await startPair();
  const append = async () => (await a.wrap('k', async () => [])).push('x');
  const lengths = await a.transaction(async () => [...(await Promise.all([append(), append()])), await append()]);
  expect([lengths, await append(), a.stats().loads]).toEqual([[1, 1, 1], 1, 1]);
});

it('a buffer has memory of its own, and a long chain needs no deep stack', async () => {
  const { a } = await startPair();
  expect((await a.wrap('bytes', () => Buffer.from('abc'))).buffer.byteLength).toBe(3);
  let chain = null;
  for (let i = 0; i < 20_000; i++) chain = { next: chain };
  await a.wrap('chain', () => chain);
  expect(a.has('chain')).toBe(true);
});

it('the errors of Promise.allSettled() are copied too', async () => {
  const { a } = await startPair();
  const reason = new TypeError('refused', { cause: { status: 404 } });
  const read = async () => (await a.wrap('k', () => Promise.allSettled([Promise.reject(reason)])))[0].reason;
  (await read()).cause.status = 500;
  const hit = await read();
  expect([hit instanceof TypeError, hit.message, hit.stack, hit.cause]).toEqual([
    true,
    'refused',
    reason.stack,
    { status: 404 },
  ]);
  expect(a.stats().loads).toBe(1);
});

it('values that nobody can change keep their identity', async () => {
  const { a } = await startPair();
  const constants = [Object.freeze(new Entity()), Entity, createSecretKey('key', 'utf8'), new Intl.NumberFormat()];
  await a.wrap('k', () => constants);
  const hit = await a.wrap('k', () => []);
  expect(constants.map((each, i) => each === hit[i])).toEqual([true, true, true, true]);
});

const freezeAll = root => (partsOf(root).forEach(part => Object.freeze(part)), root);

it('a deeply frozen value is shared, wherever it stands', async () => {
  const { a } = await startPair();
  const role = { name: 'banned', rights: [{ on: new Entity(), text: 'x'.repeat(20_000) }] };
  role.self = role;
  freezeAll(role);
  const load = () => Object.freeze({ at: new Date(5), roles: [role], seats: new Map([[role, 1]]) });
  for (let read = 0; read < 2; read++) {
    expect(await a.wrap('role', () => role)).toBe(role);
    const user = await a.wrap('user', load);
    expect([user.roles.indexOf(role), user.seats.get(role), Object.isFrozen(user)]).toEqual([0, 1, true]);
  }
  expect(a.stats().loads).toBe(2);
});

it.each([
  ['a date', () => new Date(5), date => date.setTime(date.getTime() + 1)],
  ['a Map', () => new Map(), map => map.set(map.size, 1).size],
  ['a Set', () => new Set(), set => set.add(set.size).size],
])('a frozen value that holds %s is copied, because that can still change', async (_name, create, change) => {
  const { a } = await startPair();
  const read = async () => change((await a.wrap('k', () => freezeAll({ rows: [{ part: create() }] }))).rows[0].part);
  expect([await read(), await read(), a.stats().loads]).toEqual([change(create()), change(create()), 1]);
});

it('a constant keeps its identity, however its class keeps it', async () => {
  class Plan {
    static FREE = new Plan();
    static LIST = [new Plan()];
    static BY_NAME = { paid: new Plan() };
    static BY_ID = new Map([[1, new Plan()]]);
    static RETIRED = new Set([new (class extends Plan {})()]);
    #seats = 1;
    get seats() {
      return this.#seats;
    }
  }
  const { a } = await startPair();
  const plans = [Plan.FREE, ...Plan.LIST, Plan.BY_NAME.paid, Plan.BY_ID.get(1), ...Plan.RETIRED];
  await a.wrap('k', () => plans);
  expect((await a.wrap('k', () => [])).map(plan => plans.indexOf(plan))).toEqual([0, 1, 2, 3, 4]);
});

const compiled = source => runInNewContext(`${source}; new Order()`);
const PRIVATE_METHOD = 'class Order { net = 5; #tax() { return 1; } get gross() { return this.net + this.#tax(); } }';

/** The compilers other than TypeScript are not installed, so these have the form of their output. */
const withHelpers = (init, get, space = ' ') => `
  var t = new WeakSet(), ${init} = (object, set) => set.add(object);
  var ${get} = (object, set, method) => { if (!set.has(object)) throw new TypeError(); return method; };
  class Order{constructor(){${init}(this,${space}t);this.net=5}get gross(){return this.net+${get}(this,${space}t,()=>1)()}}`;
const withState = getter => `
  var secrets = new WeakMap(), secretsOf = owner => secrets.get(owner) ?? { tax: 0 };
  class Order { net = 5; constructor() { secrets.set(this, { tax: 1 }); } get gross() { return this.net + ${getter}; } }`;

it.each([
  ['a private method after TypeScript', transpile(PRIVATE_METHOD, { target: ScriptTarget.ES2021 })],
  ['a private method after SWC', withHelpers('_class_private_method_init', '_class_private_method_get')],
  ['a private method after Babel', withHelpers('_classPrivateMethodInitSpec', '_assertClassBrand')],
  ['a private method after a minifier', withHelpers('a', 'b', '')],
  [
    "a private method after Babel's helpers are minified",
    `var t = new WeakSet(), a = (o, set) => set.add(o), b = (set, o) => Number(set.has(o));
    class Order{constructor(){a(this,t);this.net=5}get gross(){return this.net+b(t,this)}}`,
  ],
  [
    "a private method after SWC's helpers are inlined",
    `var t = new WeakSet();
    class Order{constructor(){if(t.has(this))throw TypeError("Cannot initialize the same private elements twice");
    t.add(this),this.net=5}get gross(){return this.net+Number(t.has(this))}}`,
  ],
  ['a WeakMap behind a function', withState('secretsOf(this).tax')],
  ['a WeakMap whose name is used again', withState('(function (secrets) { return secrets.tax; })(secretsOf(this))')],
  ['a WeakMap with a default', withState('(secrets.get(this) ?? { tax: 0 }).tax')],
])('an entity with %s works on each read', async (_name, source) => {
  const { a, warnings } = await startPair();
  const read = async () => (await a.wrap('k', () => compiled(source))).gross;
  expect([await read(), await read(), warnings]).toEqual([6, 6, [expect.stringContaining('private state')]]);
});

it('an entity that only memoizes in a WeakMap, or adds itself to its parent, is cached', async () => {
  const labels = new WeakMap();
  class Book {
    id = 1;
    get label() {
      const known = labels.get(this);
      if (known) return known;
      labels.set(this, `book ${this.id}`);
      return `book ${this.id}`;
    }
  }
  class Page {
    id = 1;
    addTo(book) {
      book.pages.add(this);
      Reflect.set(this, 'book', book);
    }
  }
  const { a } = await startPair();
  await a.wrap('k', () => [new Book(), new Page()]);
  expect((await a.wrap('k', () => []))[0].label).toBe('book 1');
});

it.each([
  'walk(seen) { seen.add(this); }',
  'walk(depth, seen = new Set()) { seen.add(this); }',
  'index(byNode, depth) { byNode.set(this, depth); }',
  'ancestors() { const seen = new Set(); seen.add(this); }',
])('an entity with the method %s is cached', async method => {
  const { a } = await startPair();
  await a.wrap('k', () => compiled(`class Order { net = 5; ${method} toText() { return JSON.stringify(this); } }`));
  expect(await a.wrap('k', () => null)).toMatchObject({ net: 5 });
});

class Money {
  #cents = 1;
  currency = 'secret';
  get cents() {
    return this.#cents;
  }
}

it.each([
  [
    'a #private field',
    () => ({ rows: [{ price: new Money() }] }),
    'its part ".rows[0].price" is an instance of "Money"',
  ],
  ['no property', () => new Handle(), 'it is an instance of "Handle"'],
  ['a property and a WeakMap', () => new Price(5), 'it is an instance of "Price"'],
  ['a promise', () => new Set([{ late: Promise.resolve() }]), 'its part "[0].late" is an instance of "Promise"'],
  ['an iterator', () => new Set([[].values()]), 'its part "[0]" is an instance of "Iterator"'],
  ['a closure', () => ({ total: () => 1 }), 'its part ".total" is a function'],
  ['a getter', () => Object.defineProperty({}, 'lazy', { get: () => expect.unreachable() }), 'it is an object with a'],
  ['a Proxy', () => [new Proxy({}, {})], 'its part "[0]" is a Proxy'],
])('a value with %s is loaded for each reader, unless "copy" is false', async (_name, create, obstacle) => {
  const { a, warnings } = await startPair();
  const loaded = [];
  const read = options => a.wrap('k', async () => loaded[loaded.push(create()) - 1], options);
  const values = [...(await Promise.all([read(), read()])), await read()];
  expect(values.map(value => loaded.indexOf(value))).toEqual([0, 1, 2]);
  expect(warnings).toEqual([expect.stringMatching(/GWYH_CACHE_NOT_CACHED/)]);
  expect(warnings[0]).toContain(`because ${obstacle}`);
  expect(warnings[0]).toContain('"copy: false"');
  expect(warnings[0]).not.toContain('secret');

  const shared = await read({ copy: false });
  expect((await read({ copy: false })) === shared).toBe(true);
});

it.each([
  ["pg's interval of zero", () => types.getTypeParser(types.builtins.INTERVAL)('00:00:00'), each => each.toPostgres()],
  ['an embedded entity without values', () => new (class Address {})(), each => each.constructor.name],
])('%s is cached, although it has no property', async (_name, create, use) => {
  const { a, warnings } = await startPair();
  await a.wrap('k', () => ({ part: create() }));
  const { part } = await a.wrap('k', () => expect.unreachable());
  expect([use(part), warnings]).toEqual([use(create()), []]);
});

it('a read can ask for copies in a cache that shares its objects', async () => {
  const { a } = await startPair({ copy: 'false' });
  const readTwice = async (key, options) => (await a.wrap(key, () => [], options)) === (await a.wrap(key, () => []));
  expect([await readTwice('shared'), await readTwice('copied', { copy: true })]).toEqual([true, false]);
});

it.each([false, value => value])('a read with copy: %s cannot change the entry of other readers', async copy => {
  const { a } = await startPair();
  await a.wrap('k', () => []);
  (await a.wrap('k', () => [], { copy })).push('x');
  expect(await a.wrap('k', () => 'unused')).toEqual([]);
});

it('maxBytes counts the snapshot', async () => {
  const { a } = await startPair({ maxBytes: '1MiB' });
  const bytesOf = async copy => {
    const before = a.stats().bytes;
    await a.wrap(`${copy}`, () => Array.from({ length: 100 }, () => ({ at: new Date() })), { copy });
    return a.stats().bytes - before;
  };
  expect(await bytesOf(true)).toBeGreaterThan(1.3 * (await bytesOf(false)));
});
