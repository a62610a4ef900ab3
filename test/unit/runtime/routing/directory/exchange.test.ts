import { describe, expect, it } from 'vitest';
import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import { Catalog, WHOLE } from '../../../../../lib/runtime/routing/directory/profile.js';
import { watch } from '../../../../support/nodes/wired-node.js';
import { idOf } from '../lab.js';
import { catalogOf, LONG_NAMES, setUp } from './directory-lab.js';

describe('a profile that arrives', () => {
  it('is reported if it is newer and its author is a live member, with whether its tags have changed', () => {
    const { lab, directory, learn } = setUp();
    const reports = [];
    watch(lab.messaging.events, 'profileChanged', id => reports.push(id));
    watch(lab.running.connectivity, 'profileChanged', () => reports.push('new'));
    lab.node.on('tags', ({ tags }) => reports.push(tags));
    learn(1, 2);
    for (const version of [2, 1, 3]) learn(1, version, { tags: { a: String(version) } });
    for (const author of [0, 9]) learn(author, 5, { from: 1 });
    expect([reports, directory.nameOf(idOf(0)).service]).toEqual([['new', idOf(1), 'new', idOf(1), { a: '3' }], 'own']);
  });

  it('is announced once to the neighbours that may lack it', () => {
    const { member, learn, have, references } = setUp(7);
    for (const number of [2, 3, 4, 5, 6]) member(number).link();
    member(6).become('down');
    for (const from of [3, 4]) have(from, [2, 1]);
    learn(2, 1, { from: 3 });
    expect(references('have', 5_000)).toEqual([5, 1].map(to => [to, 2, 1]));
  });

  it('is announced only once its author is a live member', () => {
    const { learn, member, references } = setUp();
    learn(3);
    for (const number of [2, 3]) member(number).become('down');
    learn(2);
    expect(references('have', 5_000)).toEqual([]);
    member(2).become('up');
    expect(references('have', 100)).toEqual([[1, 2, 1]]);
  });

  it('is not announced if it is the empty one that its author started with', () => {
    const { directory, learn, references } = setUp();
    learn(2, 0);
    learn(3, 1);
    expect([directory.has(idOf(2)), references('have', 5_000)]).toEqual([true, [[1, 3, 1]]]);
  });

  it('is asked for whole if it has edits of an unknown base', () => {
    const { directory, learn, references } = setUp();
    learn(2, 4, { from: 1, line: JSON.stringify({ base: [idOf(2), 3], edits: [] }) });
    expect([directory.has(idOf(2)), directory.isOutdated(idOf(2)), references('want')]).toEqual([
      false,
      true,
      [[1, 2, WHOLE]],
    ]);
  });

  it('displaces the oldest of 4,096 whose authors are absent', () => {
    const { directory, learn } = setUp();
    const catalog = new Catalog(['a'], []);
    for (let i = 0; i <= 4_096; i++) learn(100 + i, 1, { catalog, from: 1 });
    expect([100, 101].map(number => directory.has(idOf(number)))).toEqual([false, true]);
  });
});

it.each([Kind.have, Kind.want, Kind.profiles])('a malformed message of kind %i is refused', kind => {
  const { directory } = setUp();
  expect([Uint8Array.of(1), new Uint8Array()].map(body => directory.receive(idOf(1), kind, body))).toEqual([
    false,
    true,
  ]);
});

describe('a profile that is announced', () => {
  it('is asked for once per version, as edits of the one that the node has', () => {
    const { learn, have, references } = setUp();
    learn(2, 3);
    have(1, [2, 3], [0, 9]);
    have(1, [2, 5]);
    have(3, [2, 5], [2, 4]);
    have(4, [2, 6]);
    expect(references('want')).toEqual([1, 4].map(to => [to, 2, 3]));
  });

  it('is asked of another live source each second, the latest first and the author last', () => {
    const { member, have, references } = setUp(5);
    for (const from of [1, 3, 4, 5]) have(from, [2, 1]);
    member(4).become('down');
    const asked = [999, 1, 1_000, 1_000, 9_000].map(ms => references('want', ms).map(([to]) => to));
    expect(asked).toEqual([[1], [5], [3], [2], []]);
  });

  it('is not asked of others while its source keeps sending profiles', () => {
    const { learn, have, references } = setUp();
    have(1, [2, 1]);
    have(3, [4, 1]);
    references('want', 900);
    learn(1);
    expect(references('want', 500)).toEqual([[4, 4, 0]]);
  });

  it('stays wanted when an older version arrives', () => {
    const { directory, learn, have } = setUp();
    have(1, [2, 5]);
    expect([4, 5].map(version => (learn(2, version), directory.isOutdated(idOf(2))))).toEqual([true, false]);
  });

  it('is asked of 16 authors at a time', () => {
    const { have, references } = setUp(21);
    have(1, ...Array.from({ length: 20 }, (_, i) => [i + 2, 1]));
    expect([0, 1_000, 1_000].map(ms => references('want', ms).length)).toEqual([20, 16, 4]);
  });
});

describe('fetching a profile', () => {
  it('asks its author once per stream', () => {
    const { directory, references } = setUp();
    expect([directory.fetch(idOf(1)), directory.fetch(idOf(1)), references('want')]).toEqual([
      true,
      true,
      [[1, 1, WHOLE]],
    ]);
    directory.abandoned(idOf(1));
    expect([directory.fetch(idOf(1)), references('want')]).toEqual([true, [[1, 1, WHOLE]]]);
  });

  it.each([
    ['it is known', ({ learn }) => learn(1)],
    ['its author is a suspect', ({ member }) => member(1).become('suspect')],
    ['its author has been up for 10 s', ({ lab }) => lab.network.advance(10_000)],
  ])('is needless if %s', (_, change) => {
    const { lab, directory, learn, member, references } = setUp();
    change({ lab, learn, member });
    expect([directory.fetchIfUnknown(idOf(1), lab.network.now()), references('want')]).toEqual([false, []]);
  });
});

describe('a member that asks for profiles gets', () => {
  it.each([
    ['edits of each version that it has', [1, 2, 7, WHOLE], [[2, 1], [2, 2], 'whole', 'whole']],
    ['the whole catalog if it has none', [0], ['whole']],
  ])('%s', (_, versions, lines) => {
    const { lab, learn, want, profiles } = setUp();
    const toldOfVacancies = new Set();
    watch(lab.messaging.events.groups, 'sendVacancies', id => toldOfVacancies.add(id));
    for (const version of [1, 2, 3]) learn(2, version);
    expect(versions.map(version => (want(1, [2, version], [9, 0]), profiles()))).toEqual(lines.map(line => [line, 2]));
    expect([...toldOfVacancies]).toEqual([idOf(1)]);
  });

  it('edits of one of the last 32 replaced catalogs', () => {
    const { learn, want, profiles } = setUp();
    for (let version = 1; version <= 34; version++) learn(2, version);
    expect([1, 2].map(version => (want(1, [2, version]), profiles()[0]))).toEqual(['whole', [2, 2]]);
  });

  it.each([
    ['of an earlier member with the same catalog', { catalog: catalogOf('\x002.1') }, 0, [2, 1]],
    ['of an earlier replica for a first profile', { service: 's2' }, 0, [2, 1]],
    ['of no replica for a later one', { service: 's2' }, 1, 'whole'],
    ['of no replica if it needs the whole', { catalog: catalogOf('\x002.1') }, WHOLE, 'whole'],
  ])('edits %s', (_, options, held, line) => {
    const { learn, want, profiles } = setUp();
    learn(2);
    learn(3, 2, options);
    want(1, [3, held]);
    expect(profiles()).toEqual([line, 3]);
  });

  it('no edits of a replica that is absent', () => {
    const { learn, want, member, profiles } = setUp();
    for (const author of [2, 3]) learn(author, 1, { service: 'shop' });
    member(2).become('down');
    want(1, [3, 0]);
    expect(profiles()).toEqual(['whole', 3]);
  });

  it('nothing while 4 MiB are queued for it', () => {
    const { member, learn, want, profiles } = setUp();
    for (const version of [1, 2]) learn(2, version);
    const answers = [2 ** 22 - 1, 2 ** 22].map(bytes => ((member(1).queuedBytes = bytes), want(1, [2, 1]), profiles()));
    expect(answers).toEqual([[[2, 1], 2], []]);
  });
});

function serveNames(size = 4) {
  const setup = setUp(size);
  for (const name of LONG_NAMES) setup.lab.node.serve(name, () => {});
  return { ...setup, node: setup.lab.node };
}

describe("the node's own profile", () => {
  it('is sent after 5 ms, whole at first and then as edits, and only if it has changed', () => {
    const { node, profiles } = serveNames();
    expect([profiles(4), profiles(1)]).toEqual([[], ['whole', 0]]);
    const changes = [() => node.serve('b', () => {}), () => node.setTags({ a: 'b' }), () => node.setTags({ a: 'b' })];
    expect(changes.map(change => (change(), profiles(100)))).toEqual([[[0, 1], 0], [[0, 2], 0], []]);
  });

  it('is up to date for a member that gets it directly', () => {
    const { node, directory, profiles } = serveNames();
    profiles(100);
    node.serve('b', () => {});
    directory.sendOwnProfile(idOf(3));
    expect(profiles()).toEqual([[0, 1], 0]);
  });

  it('is sent again after the stream to the neighbour was discarded', () => {
    const { member, profiles } = serveNames();
    profiles(100);
    member(1).discardStream();
    expect(profiles(100)).toEqual(['whole', 0]);
  });

  it('is announced among 100 members at most every 50 ms', () => {
    const { lab, node } = serveNames(100);
    lab.network.advance(10);
    node.setTags({ a: 'b' });
    expect(lab.take(['profiles'], 1_000).map(({ at }) => at)).toEqual([5, 55]);
  });
});

it('the directory says which names are served, and why a service is absent', () => {
  const { directory, learn } = setUp();
  learn(2, 1, { service: 'billing' });
  expect(['2.1', '3.1'].map(name => directory.isServed('', name))).toEqual([true, false]);
  expect(['own', 'billing', 'biling', 'warehouse'].map(service => directory.explainAbsence(service))).toEqual([
    undefined,
    undefined,
    'no member belongs to service "biling". Did you mean "billing"?',
    'no member belongs to service "warehouse". Start one, or check its "service" option.',
  ]);
});
