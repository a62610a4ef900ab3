import { describe, expect, it, vi } from 'vitest';
import { ShutdownState } from '../../../../../lib/runtime/base/shutdown-state.js';
import { NO_GROUP } from '../../../../../lib/runtime/messaging/group-messages.js';
import { handlerName } from '../../../../../lib/runtime/messaging/messages.js';
import { Meters } from '../../../../../lib/runtime/monitoring/statistics/meters.js';
import { OwnHandlers } from '../../../../../lib/runtime/routing/directory/own-handlers.js';

const handler = () => {};
const PLAIN = { names: ['a'], wildcards: ['b.*'] };
const pattern = (group, name, more = {}) => ({ group, pattern: name, wildcards: false, attempts: 1, ...more });

function setUp(settings = {}) {
  const network = { now: () => 0 };
  const shutdown = new ShutdownState(0);
  const [onChange, ownGroupsChanged, plainHandlersChanged] = [1, 2, 3].map(() => vi.fn<() => void>());
  const handlers = new OwnHandlers(
    {},
    { tags: {}, network, maxMessageBytes: 1, ...settings },
    new Meters(network),
    shutdown,
    { handlersChanged: onChange, ownGroupsChanged, plainHandlersChanged },
  );
  const enter = phase => (shutdown.enter(phase, 0), handlers.changed());
  const catalog = () => JSON.parse(handlers.profile.catalog.json);
  return { handlers, groups: handlers.groups, onChange, ownGroupsChanged, plainHandlersChanged, enter, catalog };
}

/** Each name takes 1,024 of the 122,880 bytes that a node may advertise. */
const fill = (handlers, count) =>
  Array.from({ length: count }, (_, i) => handlers.add(String(i).padEnd(1_015, 'x'), handler, {}));

describe('a handler', () => {
  it('must be a function, and the only one of its name', () => {
    const { handlers } = setUp();
    handlers.add('a', handler, {});
    expect(() => handlers.add('a', handler, {})).toThrow('already serves it');
    expect(() => handlers.add('b', 7, {})).toThrow('use a function');
  });

  it('is found by its exact name first, and as a pattern only on request', () => {
    const { handlers, catalog } = setUp();
    const all = [
      ['a.*', true],
      ['a.b', true],
      ['c.*', false],
    ].map(([name, wildcards]) => {
      const own = handler.bind(undefined);
      handlers.add(name, own, { wildcards });
      return own;
    });
    expect(['a.x', 'a.b', 'c.x'].map(name => all.indexOf(handlers.find(handlerName('', name))?.handler))).toEqual([
      0, 1, -1,
    ]);
    expect(catalog()).toEqual({ names: ['\0a.b', '\0c.*'], patterns: ['\0a.*'] });
  });

  it('is removed once, which leaves its successor alone', () => {
    const { handlers, onChange, catalog } = setUp();
    const remove = handlers.add('a', handler, {});
    remove();
    expect([catalog().names, handlers.advertisesNames]).toEqual([[], false]);
    handlers.add('a', handler, {});
    remove();
    expect([catalog().names, onChange.mock.calls.length]).toEqual([['\0a'], 3]);
  });

  it('is refused beyond 120 KiB of advertised names', () => {
    const { handlers } = setUp();
    const [remove] = fill(handlers, 120);
    expect(() => handlers.add('a', handler, {})).toThrow('at most 122880 bytes');
    handlers.add('hidden', handler, { advertise: false });
    remove();
    expect(() => handlers.add('a', handler, {}, 1_020)).toThrow('at most 122880 bytes');
    expect(() => handlers.add('a', handler, {})).not.toThrow();
  });

  it('is withdrawn in a drain, unless it asks to stay listed', () => {
    const { handlers, enter, catalog } = setUp();
    enter('draining');
    handlers.add('hidden', handler, { advertise: false, listWhileDraining: true });
    expect(catalog().names).toEqual([]);
    handlers.add('a', handler, {});
    handlers.add('b', handler, { listWhileDraining: true });
    expect(catalog().names).toEqual(['\0b', 'gwyh\0draining']);
  });
});

it.each([
  ['a hidden handler', handlers => handlers.add('a', handler, { advertise: false }), true],
  ['a handler', handlers => handlers.add('a', handler, {}), false],
  ['a tag', handlers => handlers.setTags({ a: '' }), false],
  ['an interest', handlers => handlers.interest.announce(0), false],
])('a profile is blank until it has something to tell: %s', (_, change, isBlank) => {
  const { handlers } = setUp();
  expect(handlers.isBlank).toBe(true);
  change(handlers);
  expect(handlers.isBlank).toBe(isBlank);
});

describe('a catalog', () => {
  it('has no interest for an observer, or beside too many names', () => {
    const labs = [setUp({ observer: true }), setUp()];
    fill(labs[1].handlers, 120);
    for (const { handlers } of labs) handlers.interest.announce(0);
    labs[1].groups.listen(handler, PLAIN);
    expect(labs.map(({ catalog }) => catalog().interest)).toEqual([undefined, undefined]);
    expect(labs[1].catalog().plain).toEqual({ names: [], wildcards: ['>'] });
  });

  it.each([
    [[], {}],
    [['plain', 'heir', 'deadLetters', 'draining'], {}],
    [['plain', 'ready'], { plain: PLAIN }],
    [['plain', 'ready', 'listed'], {}],
    [['plain', 'group'], { plain: PLAIN, adopts: true }],
    [['group', 'deadLetters'], { adopts: true, deadLetters: true }],
    [['group', 'draining'], { adopts: true, draining: true }],
    [['heir', 'ready'], { heir: true }],
    [['heir', 'ready', 'offeringEvents'], { heir: true, closing: true }],
    [['ready', 'offeringEvents'], {}],
    [['endAnnounced'], { ending: true }],
  ])('of a node with %j says %j of its event handlers', (facts, handling) => {
    const { handlers, groups, enter } = setUp();
    const steps = {
      plain: () => groups.listen(handler, PLAIN),
      ready: () => handlers.interest.announce(0),
      listed: () => handlers.interest.set('', {}, PLAIN),
      group: () => groups.join([pattern('g', 'a')], handler),
      heir: () => (groups.isHeir = true),
      deadLetters: () => (groups.takesDeadLetters = () => true),
    };
    for (const fact of facts) (steps[fact] ?? enter)(fact);
    expect(handlers.profile.catalog.handling).toEqual(handling);
  });
});

describe('queue groups', () => {
  it('list every pattern of a group that retries, until it is left', () => {
    const { groups, ownGroupsChanged, catalog } = setUp();
    const backoff = { initialMs: 5, maxMs: 9 };
    groups.join([pattern('kept', 'k', { attempts: 2 })], handler);
    const leave = groups.join(
      [pattern('g', 'a', { attempts: 3, backoff }), pattern('g', 'b'), pattern('h', 'c')],
      handler,
    );
    const kept = ['kept', 'k', false, 2];
    expect(catalog().attempts).toEqual([kept, ['g', 'a', false, 3, 5, 9], ['g', 'b', false, 1]]);
    leave();
    expect(catalog()).toMatchObject({ names: ['gwyh.queue:kept\0k'], attempts: [kept] });
    expect([groups.listenerOf({ group: 'g' }), ownGroupsChanged.mock.calls.length]).toEqual([undefined, 3]);
  });

  it('are joined by one server, with all patterns or none', () => {
    const { groups, catalog } = setUp();
    expect(() => groups.join([pattern('g', 'a', { attempts: 2 }), pattern('g', '')], handler)).toThrow('"name"');
    expect([groups.isEmpty, catalog()]).toEqual([true, { names: [], patterns: [] }]);
    groups.join([pattern('g', 'a')], handler);
    expect(() => groups.join([pattern('g', 'b')], handler)).toThrow('another server on this node');
  });

  it('answer a request for one of their patterns with an error', () => {
    const { handlers, groups } = setUp();
    const fail = vi.fn<() => void>();
    groups.join([pattern('g', 'a')], handler);
    handlers.find(handlerName('gwyh.queue:g', 'a')).handler({ fail });
    expect(fail).toHaveBeenCalledWith(expect.stringContaining('Use emit()'));
  });
});

describe('handlers outside groups', () => {
  it('are announced when they come and go', () => {
    const { groups, onChange, plainHandlersChanged } = setUp();
    const steps = [
      undefined,
      { names: ['a'], wildcards: [] },
      { names: [], wildcards: ['*'] },
      { names: [], wildcards: [] },
    ];
    expect(steps.map(each => (groups.listen(handler, each), groups.plain))).toEqual(steps.with(3, undefined));
    expect([onChange, plainHandlersChanged].map(({ mock }) => mock.calls.length)).toEqual([3, 3]);
  });

  it.each([
    ['succeeds', part => part.end(), undefined],
    ['fails', part => part.end('failure'), 'failure'],
    ['drops it', part => part.drop(), expect.objectContaining({ message: expect.stringContaining('dropped') })],
    [
      'hands it back',
      part => part.handBack(),
      expect.objectContaining({ message: expect.stringContaining('dropped') }),
    ],
  ])('of two servers end an event together when the second %s', (_, end, failure) => {
    const { groups } = setUp();
    const parts = [];
    for (const patterns of [PLAIN, PLAIN, { names: ['other'], wildcards: [] }])
      groups.listen((_message, part) => parts.push(part), patterns);
    const event = { message: 'message', end: vi.fn<() => void>(), begin: () => true, wait: vi.fn<() => void>() };
    expect(groups.listenerOf({ group: NO_GROUP, pattern: 'a' })('message', event)).toBe(true);
    parts[0].wait('line', handler);
    expect([parts.length, parts[0].message, parts[0].begin(), event.wait.mock.calls]).toEqual([
      2,
      'message',
      true,
      [['line', handler]],
    ]);
    parts[0].end();
    expect(event.end).not.toHaveBeenCalled();
    end(parts[1]);
    expect(event.end.mock.calls).toEqual([[failure]]);
  });

  it('fail an event that both servers refuse', () => {
    const { groups } = setUp();
    for (let i = 0; i < 2; i++) groups.listen(() => false, PLAIN);
    const end = vi.fn<() => void>();
    groups.listenerOf({ group: NO_GROUP, pattern: 'b.c' })({}, { end });
    expect(end.mock.calls).toEqual([[expect.objectContaining({ name: 'Error' })]]);
  });
});
