const list = (length, item) => Array.from({ length }, (_, i) => item(i));

class Tags extends Set {
  toJSON() {
    return [...this].join();
  }
}

/** `arrives` defaults to `data`. */
export const PAYLOADS = {
  absent: { data: undefined },
  null: { data: null },
  booleans: { data: [true, false] },
  numbers: { data: [0, 0.1, NaN, Infinity, ...list(60, i => 2 ** i), ...list(60, i => -(2 ** i))] },
  bigints: { data: [0n, -129n, 2n ** 200n] },
  strings: { data: ['', '\ufeffGrüße 🌍', ...[31, 32, 256, 65_536].map(length => 'a'.repeat(length))] },
  dates: { data: [0, -1, 1_766_000_000_123, 8e15].map(ms => new Date(ms)) },
  binaries: { data: [0, 1, 16, 300].flatMap(length => [Buffer.alloc(length, 1), new Uint8Array(length).fill(2)]) },
  collections: { data: new Map([[{ id: 1 }, new Set(['a', 2n, new Map()])]]) },
  objects: { data: [{}, { 417: { a: [] } }, Object.fromEntries(list(40, i => [`key${i}`, i]))] },
  undefinedMembers: { data: { a: undefined, b: [undefined] }, arrives: { b: [null] } },
  instance: {
    data: new (class {
      id = 1;
    })(),
    arrives: { id: 1 },
  },
  toJson: { data: new URL('https://example.com/'), arrives: 'https://example.com/' },
  fewSegments: { data: list(1_000, i => i) },
  large: { data: Buffer.alloc(900_000, 'a pattern of 23 letters') },
  error: {
    data: Object.assign(new TypeError('failed'), { stack: 'trace', code: 7 }),
    arrives: { name: 'TypeError', message: 'failed', stack: 'trace', code: 7 },
  },
  regExp: { data: /^a+/i, arrives: '/^a+/i' },
  boxed: { data: Object(5), arrives: 5 },
  subclass: { data: new Tags(['a', 'b']), arrives: 'a,b' },
  undefinedInSet: { data: new Set([undefined, null]) },
};

/** The value at an index of a stream of replies. */
export const replyBody = (index, bytes) => `${index}`.padEnd(bytes, `-${index}`);

/** Background traffic: mostly one segment, with some events of a few and of many segments. */
export function trafficData(id) {
  const number = Number(id.split('/').at(-1));
  return id.padEnd(number % 50 === 0 ? 50_000 : number % 10 === 0 ? 3_000 : 0, id);
}
