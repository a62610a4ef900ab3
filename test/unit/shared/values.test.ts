import { describe, expect, it } from 'vitest';
import { describeValue, GwyhBindError, GwyhQueueFullError } from '../../../lib/shared/errors.js';
import { identityOf } from '../../../lib/shared/identity.js';
import { hasMembers, ownValue } from '../../../lib/shared/inspection.js';
import { isPromise } from '../../../lib/shared/is-promise.js';
import { isSequence } from '../../../lib/shared/is-sequence.js';
import { maskKey } from '../../../lib/shared/mask-key.js';
import { hasRoom } from '../../../lib/shared/memory-share.js';
import { isApplicationNamespace } from '../../../lib/shared/reserved-names.js';
import { ShutdownState } from '../../../lib/runtime/base/shutdown-state.js';
import { cutForLog, fitsBytes } from '../../../lib/shared/text-size.js';

it.each([
  ['null', null, 'null'],
  ['a number', 1.5, '1.5'],
  ['a bigint', -12n, '-12'],
  ['a huge bigint', 10n ** 200n, 'a value of type bigint'],
  ['a huge negative bigint', -(10n ** 200n), 'a value of type bigint'],
  ['a list', ['secret'], 'a value of type array'],
  ['a boolean', true, 'a value of type boolean'],
  ['an invisible character', 'a\u200Bb', '"a\\u{200b}b"'],
  ['200 characters', 'x'.repeat(200), `"${'x'.repeat(200)}"`],
  ['more characters', 'x'.repeat(230), `"${'x'.repeat(200)}... (30 more characters)"`],
  ['a huge text', 'x'.repeat(262_145), 'a string of 262145 characters'],
])('a message shows %s briefly', (_, value, text) => {
  expect(describeValue(value)).toBe(text);
});

it('errors name the remedy that fits their cause', () => {
  expect(new GwyhBindError('host:1', 'EADDRINUSE', { isOwnPort: true }).message).toContain(
    'node of this process has this port',
  );
  expect(new GwyhQueueFullError('message').message).toContain('Check the receiver,');
  expect(new GwyhQueueFullError('request').message).toContain('Await each request');
});

it.each([
  ['is kept up to 4,000 characters', 'x'.repeat(4_000), 'x'.repeat(4_000)],
  ['is cut to 2,000 beyond that', 'x'.repeat(4_001), `${'x'.repeat(2_000)}... (2001 more characters)`],
])('a logged error %s', (_, text, logged) => {
  expect(cutForLog(text)).toBe(logged);
});

it('a text is measured in bytes of UTF-8', () => {
  expect(['ab', 'abc', 'é', 'éa'].map(text => fitsBytes(text, 2))).toEqual([true, false, true, false]);
});

describe('a key in a log', () => {
  it.each(['prices', 'price:7', 'customer-7', 'k1', '7', 'book:undefined', 'book:[object Object]'])(
    '%s is kept',
    key => {
      expect(maskKey(key)).toBe(key);
    },
  );

  it.each([
    ['email:alice@example.com', 'email:'],
    ['code:4938', 'code:'],
    ['48151:cart:1', '…:cart:'],
    ['user-alice', 'user-'],
    ['keyv:user:alice', 'keyv:user:'],
    ['keyv:alice@example.com', ''],
    ['findById:alice:7', 'findById:'],
    ['/users?email=alice@example.com', '/users?'],
    ['alice.miller@example.com', ''],
    ['Alice Miller', ''],
    ['alice1985', ''],
    ['xKqTbWzP-alice', ''],
    ['+15555550123', ''],
    [`text:${'a b '.repeat(10_000)}`, 'text:'],
  ])('keeps only its first word (%#)', (key, start) => {
    expect(maskKey(key).replace(/…[\da-f]{6}$/, '…')).toBe(`${start}…`);
    expect(maskKey(`${key}9`)).not.toBe(maskKey(key));
  });
});

it.each([
  { total: 0, held: 0, bytes: 9_999, fits: true },
  { total: 1_500, held: 1_500, bytes: 100, fits: true },
  { total: 1_500, held: 1_500, bytes: 101, fits: false },
  { total: 1_900, held: 40, bytes: 60, fits: true },
  { total: 1_900, held: 41, bytes: 60, fits: false },
  { total: 1_941, held: 0, bytes: 60, fits: false },
])(
  'a limit of 1,600 bytes has a further quarter for those that hold a sixteenth: %j',
  ({ total, held, bytes, fits }) => {
    expect(hasRoom(1_600, total, held, bytes)).toBe(fits);
  },
);

it('an object and its proxies have one identity, which a copy does not inherit', () => {
  const [object, frozen] = [{}, Object.freeze({})];
  const others = [new Proxy(object, {}), { ...object }, Object.create(object)];
  expect(others.map(other => identityOf(object) === identityOf(other))).toEqual([true, false, false]);
  expect(identityOf(frozen)).toBe(frozen);
});

it('a provider is inspected without running its code', () => {
  const { proxy: throwing, revoke } = Proxy.revocable({}, {});
  revoke();
  const getter = Object.defineProperty({ b: 1 }, 'a', { get: () => 1 });
  const automaticMock = new Proxy({}, { has: () => true });
  const providers = [
    { a: 1, b: 1 },
    { a: 1 },
    getter,
    automaticMock,
    throwing,
    null,
    Object.assign(() => {}, { a: 1, b: 1 }),
  ];
  expect(providers.map(each => hasMembers(each, 'a', 'b'))).toEqual([true, false, true, false, false, false, false]);
  expect(providers.map(each => ownValue(each, 'a') ?? 0)).toEqual([1, 1, 0, 0, 0, 0, 1]);
});

it('promises and sequences are recognised in all their forms', () => {
  const thenable = new Proxy({}, { get: () => () => {} });
  expect([Promise.resolve(), thenable, {}, null].map(isPromise)).toEqual([true, true, false, false]);
  expect(['a', [1], Buffer.alloc(1), '', { length: 1 }].map(isSequence)).toEqual([true, true, true, false, false]);
});

it("only the library's own namespaces run no application code", () => {
  expect(['', 'nest', 'gwyh:socket.io', 'gwyh', 'gwyh.cache'].map(isApplicationNamespace)).toEqual([
    true,
    true,
    true,
    false,
    false,
  ]);
});

describe('a shutdown', () => {
  it('that enters a phase has also reached the earlier ones of its track, each at the first time', () => {
    const state = new ShutdownState(4_000);
    state.enter('draining', 10);
    state.enter('refusingRequests', 20);
    const phases = ['draining', 'closing', 'refusingRequests', 'leaving', 'offeringEvents'];
    expect(phases.map(phase => state.since(phase))).toEqual([10, 20, 20, Infinity, Infinity]);
  });

  it('gives a running job half of its timeout', () => {
    const state = new ShutdownState(4_000);
    state.enter('offeringEvents', 100);
    expect([undefined, 500].map(admittedAt => state.firstAttemptDeadline(admittedAt))).toEqual([2_100, 2_500]);
  });
});
