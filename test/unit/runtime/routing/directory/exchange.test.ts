import { describe, expect, it, vi } from 'vitest';
import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import { Scheduler } from '../../../../../lib/runtime/messaging/scheduler.js';
import { Directory } from '../../../../../lib/runtime/routing/directory/directory.js';
import {
  Catalog,
  decodeReferences,
  EMPTY_PROFILE,
  encodeProfiles,
  encodeReferences,
  profileRecord,
  WHOLE,
} from '../../../../../lib/runtime/routing/directory/profile.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

// Members have numbers, in the order of the ring. The node itself is 0.
const idOf = number => number.toString(16).padStart(32, '0');
const numberOf = id => parseInt(id, 16);
const catalogOf = (...more) =>
  new Catalog([...Array.from({ length: 20 }, (_, i) => `\0a long name ${i}`), ...more], []);
const lineOf = line =>
  line.startsWith('[')
    ? numberOf(JSON.parse(line)[0])
    : (JSON.parse(line).base?.map((each, i) => (i ? each : numberOf(each))) ?? 'whole');

function setUp(size = 4) {
  const network = new VirtualNetwork();
  const members = Array.from({ length: size }, (_, i) => ({ id: idOf(i + 1), state: 'up', changedAt: 0 }));
  const member = id => members[numberOf(id) - 1];
  const engine = {
    members,
    member,
    peakMemberCount: size,
    links: [],
    unicast: { queuedFor: () => 0 },
    peer: () => ({}),
  };
  const sent = [];
  const messenger = {
    self: { id: idOf(0) },
    isLive: id => member(id)?.state === 'up',
    queuedInLane: () => 0,
    send: (to, kind, _id, body) => sent.push({ to: numberOf(to), kind, body, at: network.now() }),
  };
  const handlers = {
    name: { service: 'own', host: 'h' },
    profile: EMPTY_PROFILE,
    isBlank: true,
    meters: { learn() {} },
  };
  const [onChange, beforeProfiles] = [vi.fn<() => void>(), vi.fn<() => void>()];
  const directory = new Directory(engine, messenger, new Scheduler(network), handlers, onChange, beforeProfiles);
  const receive = (from, kind, [body]) => directory.receive(idOf(from), kind, body);
  const refer =
    kind =>
    (from, ...pairs) =>
      receive(from, kind, encodeReferences(pairs.map(([author, version]) => ({ author: idOf(author), version }))));
  const take = kind => sent.splice(0).filter(each => each.kind === kind);
  return {
    network,
    engine,
    messenger,
    directory,
    sent,
    onChange,
    beforeProfiles,
    have: refer(Kind.have),
    want: refer(Kind.want),
    learn(
      author,
      version = 1,
      {
        from = author,
        tags = {},
        catalog = catalogOf(`\0${author}.${version}`),
        service = `s${author}`,
        line = catalog.json,
      } = {},
    ) {
      const record = profileRecord(idOf(author), version, { tags, catalog }, { service, host: 'h' });
      return receive(
        from,
        Kind.profiles,
        encodeProfiles([record], () => line),
      );
    },
    change(profile) {
      Object.assign(handlers, { profile: { ...handlers.profile, ...profile }, isBlank: false });
      directory.announceSoon();
    },
    setState(number, state) {
      Object.assign(member(idOf(number)), { state, changedAt: network.now() });
      directory.memberChanged({ type: state, member: member(idOf(number)) });
    },
    /** Lets time pass. Returns receiver, author and version of each reference since the last call. */
    references(kind, ms = 0) {
      network.advance(ms);
      return take(kind).flatMap(({ to, body }) =>
        decodeReferences(body).map(({ author, version }) => [to, numberOf(author), version]),
      );
    },
    /** The same for profiles: each catalog as `whole` or its base, followed by its authors. */
    profiles(ms = 0) {
      network.advance(ms);
      return take(Kind.profiles).flatMap(({ body }) => String(body).trim().split('\n').map(lineOf));
    },
  };
}

describe('a profile that arrives', () => {
  it('is reported if it is newer and its author is a live member, with whether its tags have changed', () => {
    const { directory, onChange, learn } = setUp();
    directory.onProfile = vi.fn<() => void>();
    learn(1, 2);
    for (const version of [2, 1, 3]) learn(1, version, { tags: { a: String(version) } });
    for (const author of [0, 9]) learn(author, 5);
    expect(onChange.mock.calls).toEqual([false, true].map(haveTagsChanged => [idOf(1), haveTagsChanged]));
    expect(directory.onProfile).toHaveBeenCalledTimes(2);
    expect([directory.profileOf(idOf(1)).tags, directory.nameOf(idOf(0)).service]).toEqual([{ a: '3' }, 'own']);
  });

  it('is announced once to the neighbours that may lack it', () => {
    const { engine, learn, have, references } = setUp(7);
    engine.links = [2, 3, 4, 5, 6].map(number => ({ id: idOf(number) }));
    engine.members[5].state = 'down';
    for (const from of [3, 4]) have(from, [2, 1]);
    learn(2, 1, { from: 3 });
    expect(references(Kind.have, 5_000)).toEqual([5, 1].map(to => [to, 2, 1]));
  });

  it('is announced only once its author is a live member', () => {
    const { learn, setState, references } = setUp();
    learn(3);
    for (const number of [2, 3]) setState(number, 'down');
    learn(2);
    expect(references(Kind.have, 5_000)).toEqual([]);
    setState(2, 'up');
    expect(references(Kind.have, 100)).toEqual([[1, 2, 1]]);
  });

  it('is not announced if it is the empty one that its author started with', () => {
    const { directory, learn, references } = setUp();
    learn(2, 0);
    learn(3, 1);
    expect([directory.has(idOf(2)), references(Kind.have, 5_000)]).toEqual([true, [[1, 3, 1]]]);
  });

  it('is asked for whole if it has edits of an unknown base', () => {
    const { directory, learn, references } = setUp();
    learn(2, 4, { from: 1, line: JSON.stringify({ base: [idOf(2), 3], edits: [] }) });
    expect([directory.has(idOf(2)), directory.isOutdated(idOf(2)), references(Kind.want)]).toEqual([
      false,
      true,
      [[1, 2, WHOLE]],
    ]);
  });

  it('displaces the oldest of 4,096 whose authors are absent', () => {
    const { directory, learn } = setUp();
    const catalog = new Catalog(['a'], []);
    for (let i = 0; i <= 4_096; i++) learn(100 + i, 1, { catalog });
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
    for (const [from, version] of [
      [1, 5],
      [3, 5],
      [3, 4],
      [4, 6],
    ])
      have(from, [2, version]);
    expect(references(Kind.want)).toEqual([1, 4].map(to => [to, 2, 3]));
  });

  it('is asked of another live source each second, the latest first and the author last', () => {
    const { engine, have, references } = setUp(5);
    for (const from of [1, 3, 4, 5]) have(from, [2, 1]);
    engine.members[3].state = 'down';
    const asked = [999, 1, 1_000, 1_000, 9_000].map(ms => references(Kind.want, ms).map(([to]) => to));
    expect(asked).toEqual([[1], [5], [3], [2], []]);
  });

  it('is not asked of others while its source keeps sending profiles', () => {
    const { learn, have, references } = setUp();
    have(1, [2, 1]);
    have(3, [4, 1]);
    references(Kind.want, 900);
    learn(1);
    expect(references(Kind.want, 500)).toEqual([[4, 4, 0]]);
  });

  it('stays wanted when an older version arrives', () => {
    const { directory, learn, have } = setUp();
    have(1, [2, 5]);
    expect([4, 5].map(version => (learn(2, version), directory.isOutdated(idOf(2))))).toEqual([true, false]);
  });

  it('is asked of 16 authors at a time', () => {
    const { have, references } = setUp(21);
    have(1, ...Array.from({ length: 20 }, (_, i) => [i + 2, 1]));
    expect([0, 1_000, 1_000].map(ms => references(Kind.want, ms).length)).toEqual([20, 16, 4]);
  });
});

describe('fetching a profile', () => {
  it('asks its author once per stream', () => {
    const { directory, references } = setUp();
    expect([directory.fetch(idOf(1)), directory.fetch(idOf(1)), references(Kind.want)]).toEqual([
      true,
      true,
      [[1, 1, WHOLE]],
    ]);
    directory.abandoned(idOf(1));
    expect([directory.fetch(idOf(1)), references(Kind.want)]).toEqual([true, [[1, 1, WHOLE]]]);
  });

  it.each([
    ['it is known', lab => lab.learn(1)],
    ['its author is a suspect', lab => lab.setState(1, 'suspect')],
    ['its author has been up for 10 s', lab => lab.network.advance(10_000)],
  ])('is needless if %s', (_, change) => {
    const lab = setUp();
    change(lab);
    expect([lab.directory.fetchIfUnknown(idOf(1), lab.network.now()), lab.references(Kind.want)]).toEqual([false, []]);
  });
});

describe('a member that asks for profiles gets', () => {
  it.each([
    ['edits of each version that it has', [1, 2, 7, WHOLE], [[2, 1], [2, 2], 'whole', 'whole']],
    ['the whole catalog if it has none', [0], ['whole']],
  ])('%s', (_, versions, lines) => {
    const { beforeProfiles, learn, want, profiles } = setUp();
    for (const version of [1, 2, 3]) learn(2, version);
    expect(versions.map(version => (want(1, [2, version], [9, 0]), profiles()))).toEqual(lines.map(line => [line, 2]));
    expect(beforeProfiles).toHaveBeenCalledWith(idOf(1));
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
    const { learn, want, setState, profiles } = setUp();
    for (const author of [2, 3]) learn(author, 1, { service: 'shop' });
    setState(2, 'down');
    want(1, [3, 0]);
    expect(profiles()).toEqual(['whole', 3]);
  });

  it('nothing while 4 MiB are queued for it', () => {
    const { messenger, learn, want, profiles } = setUp();
    for (const version of [1, 2]) learn(2, version);
    const answers = [2 ** 22 - 1, 2 ** 22].map(
      bytes => ((messenger.queuedInLane = () => bytes), want(1, [2, 1]), profiles()),
    );
    expect(answers).toEqual([[[2, 1], 2], []]);
  });
});

describe("the node's own profile", () => {
  it('is sent after 5 ms, whole at first and then as edits, and only if it has changed', () => {
    const { change, profiles } = setUp();
    change({ catalog: catalogOf() });
    expect([profiles(4), profiles(1)]).toEqual([[], ['whole', 0]]);
    const later = [{ catalog: catalogOf('b') }, { tags: { a: 'b' } }, { tags: { a: 'b' } }];
    expect(later.map(profile => (change(profile), profiles(100)))).toEqual([[[0, 1], 0], [[0, 2], 0], []]);
  });

  it('is up to date for a member that gets it directly', () => {
    const { directory, change, profiles } = setUp();
    change({ catalog: catalogOf() });
    profiles(100);
    change({ catalog: catalogOf('b') });
    directory.sendOwnProfile(idOf(3));
    expect(profiles()).toEqual([[0, 1], 0]);
  });

  it('is sent again after the stream to the neighbour was discarded', () => {
    const { directory, change, profiles } = setUp();
    change({ catalog: catalogOf() });
    profiles(100);
    directory.abandoned(idOf(1));
    expect(profiles(100)).toEqual(['whole', 0]);
  });

  it.each([
    [100, 50],
    [1_200, 500],
  ])('is announced among %i members at most every %i ms', (size, pauseMs) => {
    const { network, sent, change } = setUp(size);
    for (const tag of 'ab') {
      change({ tags: { tag } });
      network.advance(10);
    }
    network.advance(1_000);
    expect(sent.filter(({ kind }) => kind === Kind.profiles).map(({ at }) => at)).toEqual([5, 5 + pauseMs]);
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
