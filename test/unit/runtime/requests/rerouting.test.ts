import { describe, expect, it } from 'vitest';
import { handlerName, Kind, NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { Scheduler } from '../../../../lib/runtime/messaging/scheduler.js';
import { RequestClient } from '../../../../lib/runtime/requests/request-client.js';
import { Catalog } from '../../../../lib/runtime/routing/directory/profile.js';
import { Router } from '../../../../lib/runtime/routing/load-balancing/router.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

const [JOB, OTHER] = ['job', 'other'].map(name => handlerName('', name));
const SELF = { id: '0000', zone: 'near' };
const KINDS = Object.fromEntries(Object.entries(Kind).map(([name, kind]) => [kind, name]));

/**
 * A client with a real router. Its members `a`, `b` and so on serve both names, and take turns while they are equal.
 * Requests for a member with `stream: 'waiting'` stay unsent, and with `'writing'` they are partly sent.
 */
function setUp(specs) {
  const network = new VirtualNetwork();
  const defaults = { zone: 'near', state: 'up', path: 'responsive', open: 0, stream: 'written' };
  const members = Object.fromEntries(specs.map((spec, i) => ['abc'[i], { id: 'abc'[i], ...defaults, ...spec }]));
  const all = Object.values(members);
  const [sent, handlers] = [[], []];
  const catalog = new Catalog([JOB.fullName, OTHER.fullName], []);
  const engine = {
    members: all.filter(({ state }) => state === 'up'),
    member: id => members[id],
    unicast: { withdraw: (_id, { state }) => state === 'waiting' },
  };
  const directory = {
    profileOf: id => ({
      tags: {},
      catalog: id in members && !members[id].servesNothing ? catalog : new Catalog([], []),
    }),
    fetchIfUnknown: () => false,
  };
  const lingering = all.filter(({ state }) => state === 'down').map(({ id }) => id);
  const reachability = {
    lingering,
    isLingering: id => lingering.includes(id),
    takeUnprobed: test => lingering.filter(test),
    markDraining: id => (members[id].isDraining = true),
    isDraining: id => members[id]?.isDraining,
    isSwamped: id => members[id].isSwamped,
    hasClosedPort: () => false,
    pathOf: id => members[id].path,
    healthOf: id => members[id],
  };
  const join = { phase() {}, isJoining: () => false };
  const messenger = {
    self: SELF,
    on: (kinds, handler) => kinds.forEach(kind => (handlers[kind] = handler)),
    probe: to => sent.push({ to, kind: 'probe' }),
    send: (to, kind, id, _body, lane) => (
      sent.push({ to, kind: KINDS[kind], id, lane }),
      { state: members[to].stream }
    ),
  };
  const client = new RequestClient({
    engine,
    directory,
    reachability,
    join,
    messenger,
    router: new Router(SELF, engine, directory, reachability, join, () => false),
    scheduler: new Scheduler(network),
    settings: { maxSendQueueBytes: 2 ** 20, maxMessageBytes: 2 ** 20 },
    shutdown: { hasReached: () => false },
    labels: { labelOf: id => id },
  });
  const queryOf = ({ handler = JOB, ...options } = {}) => ({
    handler,
    routeId: handler.name,
    body: new Uint8Array(100),
    startedAt: network.now(),
    timeoutMs: 9_000,
    mustAdvertise: true,
    overheadBytes: 0,
    account: { bytes: 0 },
    ...options,
  });
  const receive = (from, kind, id, body = NO_BYTES) => handlers[kind]({ from, kind, id, body, length: body.length });
  const ends = [];
  const observer = { next() {}, complete: ({ id }) => ends.push(id), error: ({ message }) => ends.push(message) };
  return {
    network,
    members,
    client,
    sent,
    ends,
    receive,
    queryOf,
    ask: (options = {}, mode = 'stream') => client.start(queryOf(options), mode, observer),
    setPath: (id, path) => client.pathChanged(id, (members[id].path = path)),
    report: (from, room) => receive(from, Kind.busy, 0, Buffer.concat([JOB.prefix, Uint8Array.of(0, 0, 0, room)])),
    /** Lets time pass, and returns the members that got such a message since the last call. */
    asked(ms = 0, kind = 'request') {
      network.advance(ms);
      return sent
        .splice(0)
        .filter(each => each.kind === kind)
        .map(({ to }) => to)
        .join('');
    },
  };
}

it('only the member that was asked can answer', () => {
  const { ends, ask, receive } = setUp([{}, {}]);
  ask();
  for (const from of 'baa') receive(from, Kind.complete, 1);
  expect(ends).toEqual(['a']);
});

it('a request that every member refuses fails with the last refusal', () => {
  const { ends, ask, asked, receive } = setUp([{}, {}]);
  ask();
  receive('a', Kind.noHandler, 1);
  receive('b', Kind.busy, 2);
  expect([asked(250), ends]).toEqual(['ab', [expect.stringMatching(/to node b .*too many open requests/)]]);
});

describe('when a member', () => {
  const EVENTS = {
    'falls silent': lab => lab.setPath('a', 'silent'),
    drains: lab => lab.receive('a', Kind.draining, 0),
    'is cut off': lab => lab.setPath('a', 'cut'),
    'is given up': lab => lab.client.abandoned('a'),
    'has lost the request': lab => lab.receive('a', Kind.unknownRequest, 1),
  };

  it.each([
    ['falls silent', 'waiting', {}, 'b'],
    ['falls silent', 'waiting', { member: 'a' }, ''],
    ['falls silent', 'written', {}, ''],
    ['falls silent', 'written', { isIdempotent: true }, 'b'],
    ['drains', 'waiting', {}, 'b'],
    ['drains', 'written', { isIdempotent: true }, ''],
    ['is cut off', 'written', {}, ''],
    ['is cut off', 'written', { member: 'a', mode: 'each' }, '', 'The handler may have run.'],
    ['is cut off', 'waiting', { member: 'a', mode: 'each' }, '', 'The handler did not run.'],
    ['is given up', 'writing', {}, 'b'],
    ['is given up', 'written', {}, '', 'The handler may have run.'],
    ['is given up', 'waiting', { member: 'a' }, '', 'no matching member answers'],
    ['has lost the request', 'written', { isIdempotent: true }, 'b'],
  ])('%s, a %s request with %j moves to %j', (event, stream, options, movedTo, ...failures) => {
    const lab = setUp([{ stream }, {}]);
    lab.ask(options, options.mode);
    EVENTS[event](lab);
    expect([lab.asked(), lab.ends]).toEqual([`a${movedTo}`, failures.map(text => expect.stringContaining(text))]);
  });

  it('drains, the confirmation follows the last request that is being written, and later ones avoid the member', () => {
    const { sent, ask, asked, receive } = setUp([{ stream: 'writing' }, {}]);
    for (let i = 0; i < 4; i++) ask();
    receive('a', Kind.draining, 0);
    expect(sent.splice(0).at(-1)).toMatchObject({ to: 'a', kind: 'drainingAck', lane: 3 });
    for (let i = 0; i < 2; i++) ask();
    expect(asked()).toBe('bb');
  });

  it('is down, a request that needs it has it probed, and does not delay a shutdown', () => {
    const { client, ask, asked } = setUp([{ state: 'down' }, { state: 'down', servesNothing: true }]);
    expect([{}, { member: 'b' }].map(options => (ask(options), asked(0, 'probe')))).toEqual(['a', 'b']);
    expect([client.size, client.isAwaitingReply]).toEqual([2, false]);
  });
});

describe('an idempotent request', () => {
  it.each([
    [{}, 'ab'],
    [{ isSwamped: true }, 'a'],
    [{ path: 'silent' }, 'a'],
  ])('at a swamped member, beside one with %j, runs at %j', (b, runs) => {
    const { members, ask, asked } = setUp([{}, b]);
    ask({ isIdempotent: true });
    members.a.isSwamped = true;
    expect(asked(1_000)).toBe(runs);
  });

  it.each([Kind.unknownRequest, Kind.busy])('with two runs goes on while one is left (kind %i)', kind => {
    const { ends, ask, asked, receive, setPath } = setUp([{}, { isSwamped: true }]);
    ask({ isIdempotent: true });
    setPath('a', 'silent');
    setPath('a', 'responsive');
    receive('a', kind, 1);
    receive('b', Kind.complete, 2);
    expect([asked(), ends]).toEqual(['ab', ['b']]);
  });

  it('is not repeated where it was lost, and then admits that the handler may have run', () => {
    const { ends, ask, asked, receive } = setUp([{}]);
    ask({ isIdempotent: true });
    receive('a', Kind.unknownRequest, 1);
    expect([asked(250), ends]).toEqual(['a', [expect.stringContaining('The handler may have run.')]]);
  });
});

it.each([
  [{}, {}, 'ab'],
  [{ path: 'silent' }, {}, 'b'],
  [{ isSwamped: true }, {}, 'b'],
  [{ isSwamped: true }, { isSwamped: true }, 'ab'],
  [{ isSwamped: true }, { path: 'silent' }, 'a'],
  [{ path: 'silent' }, { path: 'silent' }, ''],
])('the keys for members with %j and %j go to %j, as the client can tell in advance', (a, b, homes) => {
  const { client, ends, ask, asked, queryOf } = setUp([a, b]);
  const keys = [...'0123456789'];
  for (const key of keys) ask({ key });
  const actual = asked(500);
  expect([[...new Set(actual)].toSorted().join(''), ends]).toEqual([homes, []]);
  expect(keys.map(key => client.findByKey(queryOf({ key }))).join('')).toBe(actual);
});

function fill(specs = [{}, {}]) {
  const lab = setUp(specs);
  for (const id of Object.keys(lab.members)) lab.report(id, 0);
  return lab;
}

describe('while the windows of all members are full', () => {
  it('requests wait for the room that a member reports, or for 2 s', () => {
    const { ask, asked, report } = fill();
    for (let i = 0; i < 3; i++) ask();
    expect(asked(100)).toBe('');
    report('b', 200);
    expect([asked(), asked(1_899), asked(1)]).toEqual(['bb', '', 'a']);
  });

  it.each([
    ['names its member', { member: 'a' }],
    ['has a key', { key: 'k' }],
    ['is for another handler', { handler: OTHER }],
    ['has only one member', {}, [{}]],
  ])('a request that %s does not wait', (_, options, specs = undefined) => {
    const { ask, asked } = fill(specs);
    ask(options);
    expect(asked()).toHaveLength(1);
  });
});

it.each([
  [{}, 'ab'],
  [{ member: 'a' }, 'a'],
  [{ handler: OTHER }, 'a'],
])('an unsent request with %j for a member that reports a full window is handed to %j', (options, members) => {
  const { ask, asked, report } = setUp([{ stream: 'waiting' }, {}]);
  ask(options);
  report('a', 0);
  expect(asked()).toBe(members);
});
