import { describe, expect, it } from 'vitest';
import { handlerName, NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { idOf, numberOf, RoutingLab } from '../routing/lab.js';

/** A caller. Its members 1, 2 and so on serve `job` and `other`, and take turns while they are equal. */
function setUp(specs) {
  const lab = new RoutingLab();
  const [first, second] = specs.map(spec => lab.add({ names: ['\0job', '\0other'], ...spec }));
  const { client } = lab.messaging;
  const ends = [];
  const observer = {
    next() {},
    complete: ({ id }) => ends.push(numberOf(id)),
    error: ({ message }) => ends.push(message),
  };
  const queryOf = ({ name = 'job', ...options }) => lab.parts.queries.parse(name, new Uint8Array(100), options);
  const ask = ({ mode = 'stream', ...options } = {}) => client.start(queryOf(options), mode, observer);
  /** Lets time pass, and returns the members that got such a message since the last call. */
  const asked = (ms = 0, kind = 'request') => lab.take([kind], ms).map(({ to }) => to);
  return { lab, client, first, second, ends, queryOf, ask, asked };
}

const reportRoom = (member, room) =>
  member.send('busy', 0, Buffer.concat([handlerName('', 'job').prefix, Uint8Array.of(0, 0, 0, room)]));

it('only the member that was asked can answer', () => {
  const { first, second, ends, ask } = setUp([{}, {}]);
  ask();
  for (const member of [second, first, first]) member.send('complete', 1);
  expect(ends).toEqual([1]);
});

it('a request that every member refuses fails with the last refusal', () => {
  const { first, second, ends, ask, asked } = setUp([{}, {}]);
  ask();
  first.send('noHandler', 1);
  second.send('busy', 2);
  expect(asked(250)).toEqual([1, 2]);
  expect(ends).toEqual([expect.stringMatching(`to node ${second.id} .*too many open requests`)]);
});

it('requests are confirmed every 2.5 s, once they are as old and have reached a member that answers', () => {
  const { lab, first, second, ask } = setUp([{}, {}, { stream: 'waiting' }, {}]);
  for (const number of [1, 2, 3]) ask({ member: idOf(number) });
  second.setPath('silent');
  lab.network.advance(1);
  ask({ member: idOf(4) });
  lab.network.advance(5_000);
  first.send('complete', 1);
  const confirmations = lab.take(['keepAlive'], 2_500).map(({ to, at }) => `${to} at ${at}`);
  expect(confirmations).toEqual(['1 at 2500', '1 at 5000', '4 at 5000', '4 at 7500']);
});

it('a request that has not left is withdrawn without a cancellation', () => {
  const { lab, ask, asked } = setUp([{ stream: 'waiting' }, {}]);
  for (const cancel of [ask(), ask()]) cancel();
  const open = lab.members.map(({ id }) => lab.messaging.reachability.healthOf(id).open);
  expect(asked(0, 'cancel')).toEqual([2]);
  expect(open).toEqual([0, 0]);
});

it('a member whose replies report errors is avoided', () => {
  const { lab, ask, asked } = setUp([{}, {}]);
  const members = Array.from({ length: 24 }, (_, i) => {
    ask({ isFailure: reply => reply.length > 0 });
    const [number] = asked(1);
    lab.members[number - 1].send('lastReply', i + 1, number === 1 ? Uint8Array.of(1) : NO_BYTES);
    return number;
  });
  expect(members.slice(-4)).toEqual([2, 2, 2, 2]);
});

describe('when a member', () => {
  const EVENTS = {
    'falls silent': member => member.setPath('silent'),
    drains: member => member.send('draining'),
    'is cut off': member => member.setPath('cut'),
    'is given up': member => member.discardStream(),
    'has lost the request': member => member.send('unknownRequest', 1),
  };
  const NAMED = { member: idOf(1) };

  it.each([
    ['falls silent', 'waiting', {}, [2]],
    ['falls silent', 'waiting', NAMED, []],
    ['falls silent', 'written', {}, []],
    ['falls silent', 'written', { idempotent: true }, [2]],
    ['drains', 'waiting', {}, [2]],
    ['drains', 'written', { idempotent: true }, []],
    ['is cut off', 'written', {}, []],
    ['is cut off', 'written', { ...NAMED, mode: 'each' }, [], 'The handler may have run.'],
    ['is cut off', 'waiting', { ...NAMED, mode: 'each' }, [], 'The handler did not run.'],
    ['is given up', 'writing', {}, [2]],
    ['is given up', 'written', {}, [], 'The handler may have run.'],
    ['is given up', 'waiting', NAMED, [], 'no matching member answers'],
    ['has lost the request', 'written', { idempotent: true }, [2]],
  ])('%s, a %s request with %j moves to %j', (event, stream, options, movedTo, ...failures) => {
    const { first, ends, ask, asked } = setUp([{ stream }, {}]);
    ask(options);
    EVENTS[event](first);
    expect([asked(), ends]).toEqual([[1, ...movedTo], failures.map(text => expect.stringContaining(text))]);
  });

  it('drains, the confirmation follows the last request that is being written, and later ones avoid the member', () => {
    const { lab, first, ask, asked } = setUp([{ stream: 'writing' }, {}]);
    for (let i = 0; i < 4; i++) ask();
    first.send('draining');
    expect(lab.take(['drainingAck'])).toMatchObject([{ to: 1, lane: 3 }]);
    for (let i = 0; i < 2; i++) ask();
    expect(asked()).toEqual([2, 2]);
  });

  it('is down, a request that needs it has it probed once, and does not delay a shutdown', () => {
    const { client, ask, asked } = setUp([{ state: 'down' }, ...Array(2).fill({ state: 'down', names: [] })]);
    const probed = [{}, {}, { member: idOf(2) }].map(options => (ask(options), asked(0, 'probe')));
    expect([probed, client.size, client.isAwaitingReply]).toEqual([[[1], [], [2]], 3, false]);
  });
});

describe('an idempotent request', () => {
  it('has its member probed every 200 ms', () => {
    const { first, ask, asked } = setUp([{}, {}]);
    for (const idempotent of [true, false]) ask({ idempotent });
    expect(asked(400, 'probe')).toEqual([1, 1]);
    first.send('complete', 1);
    expect(asked(1_000, 'probe')).toEqual([]);
  });

  it.each([
    [{}, [1, 2]],
    [{ isSwamped: true }, [1]],
    [{ path: 'silent' }, [1]],
  ])('at a swamped member, beside one with %j, runs at %j', (other, runs) => {
    const { first, ask, asked } = setUp([{}, other]);
    ask({ idempotent: true });
    first.beSwamped();
    expect(asked(1_000)).toEqual(runs);
  });

  it.each([
    ['unknownRequest', [2], []],
    ['busy', [2], []],
    ['complete', [1], [2]],
    ['reply', [], [2]],
  ])('with two runs, after "%s" from the first, is completed by %j and cancelled at %j', (kind, ended, cancelled) => {
    const { first, second, ends, ask, asked } = setUp([{}, { isSwamped: true }]);
    ask({ idempotent: true });
    for (const path of ['silent', 'responsive']) first.setPath(path);
    expect(asked()).toEqual([1, 2]);
    first.send(kind, 1);
    second.send('complete', 2);
    expect([ends, asked(0, 'cancel')]).toEqual([ended, cancelled]);
  });

  it('is cancelled at the first member when the second answers', () => {
    const { first, second, ask, asked } = setUp([{}, {}]);
    ask({ idempotent: true });
    first.setPath('silent');
    second.send('reply', 2);
    expect(asked(0, 'cancel')).toEqual([1]);
  });

  it('is not repeated where it was lost, and then admits that the handler may have run', () => {
    const { first, ends, ask, asked } = setUp([{}]);
    ask({ idempotent: true });
    first.send('unknownRequest', 1);
    expect([asked(250), ends]).toEqual([[1], [expect.stringContaining('The handler may have run.')]]);
  });
});

it.each([
  [{}, {}, [1, 2]],
  [{ path: 'silent' }, {}, [2]],
  [{ isSwamped: true }, {}, [2]],
  [{ isSwamped: true }, { isSwamped: true }, [1, 2]],
  [{ isSwamped: true }, { path: 'silent' }, [1]],
  [{ path: 'silent' }, { path: 'silent' }, []],
])('the keys for members with %j and %j go to %j, as the client can tell in advance', (one, other, homes) => {
  const { client, ends, ask, asked, queryOf } = setUp([one, other]);
  const keys = [...'0123456789'];
  for (const key of keys) ask({ key });
  const actual = asked(500);
  expect([new Set(actual), ends]).toEqual([new Set(homes), []]);
  expect(keys.flatMap(key => client.findByKey(queryOf({ key })) ?? []).map(numberOf)).toEqual(actual);
});

describe('while the windows of all members are full', () => {
  it('requests wait for the room that a member reports, or for 2 s', () => {
    const { first, second, ask, asked } = setUp([{}, {}]);
    for (const member of [first, second]) reportRoom(member, 0);
    for (let i = 0; i < 3; i++) ask();
    expect(asked(100)).toEqual([]);
    reportRoom(second, 200);
    expect([asked(), asked(1_899), asked(1)]).toEqual([[2, 2], [], [1]]);
  });

  it.each([
    ['names its member', { member: idOf(1) }],
    ['has a key', { key: 'k' }],
    ['is for another handler', { name: 'other' }],
    ['has only one member', {}, [{}]],
  ])('a request that %s does not wait', (_, options, specs = [{}, {}]) => {
    const { lab, ask, asked } = setUp(specs);
    for (const member of lab.members) reportRoom(member, 0);
    ask(options);
    expect(asked()).toHaveLength(1);
  });
});

it.each([
  [{}, [1, 2]],
  [{ member: idOf(1) }, [1]],
  [{ name: 'other' }, [1]],
])('an unsent request with %j for a member that reports a full window is handed to %j', (options, members) => {
  const { first, ask, asked } = setUp([{ stream: 'waiting' }, {}]);
  ask(options);
  reportRoom(first, 0);
  expect(asked()).toEqual(members);
});
