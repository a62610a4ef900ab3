import { describe, expect, it } from 'vitest';
import { Directory } from '../../../../../lib/runtime/routing/directory/directory.js';
import {
  Catalog,
  decodeReferences,
  EMPTY_PROFILE,
  encodeProfiles,
  encodeReferences,
  profileRecord,
} from '../../../../../lib/runtime/routing/directory/profile.js';
import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import { Scheduler } from '../../../../../lib/runtime/messaging/scheduler.js';
import { VirtualNetwork } from '../../../../../lib/testing/index.js';

const NAME = { service: 'users', host: 'users-0' };
/** In the order of the ring. */
const [SELF, NEXT, LINK, OLD, RECENT] = [...'12345'].map(digit => digit.repeat(32));

function createDirectory() {
  const network = new VirtualNetwork();
  const members = [NEXT, LINK, OLD, RECENT].map(id => ({ id, state: 'up', changedAt: 0 }));
  const unacknowledged = new Set();
  const unicast = { queuedFor: id => (unacknowledged.has(id) ? 50 : 0) };
  const member = id => members.find(each => each.id === id);
  const engine = { members, peakMemberCount: members.length, links: [], unicast, member, peer() {} };
  const sent = [];
  const messenger = {
    self: { id: SELF },
    isLive: id => engine.member(id)?.state === 'up',
    send: (to, kind, _id, body) => sent.push({ to, kind, body }),
  };
  const handlers = { name: NAME, profile: EMPTY_PROFILE };
  const directory = new Directory(
    engine,
    messenger,
    new Scheduler(network),
    handlers,
    () => {},
    () => {},
  );
  const receive = (from, kind, [body]) => directory.receive(from, kind, body);
  return {
    directory,
    engine,
    unacknowledged,
    learn: author =>
      receive(
        author,
        Kind.profiles,
        encodeProfiles([profileRecord(author, 1, { tags: {}, catalog: new Catalog([author], []) }, NAME)]),
      ),
    hearOf: (author, from) => receive(from, Kind.have, encodeReferences([{ author, version: 1 }])),
    setState(id, state) {
      Object.assign(engine.member(id), { state, changedAt: network.now() });
      directory.memberChanged({ type: state, member: engine.member(id) });
    },
    /** Lets time pass, and returns the authors that were named to the member since the last call. */
    namedTo(id, kind, ms = 5_000) {
      network.advance(ms);
      const messages = sent.splice(0).filter(each => each.to === id && each.kind === kind);
      return messages.flatMap(({ body }) => decodeReferences(body).map(({ author }) => author));
    },
  };
}

function addLink(afterMs) {
  const lab = createDirectory();
  lab.learn(OLD);
  expect(lab.namedTo(NEXT, Kind.have, afterMs)).toEqual([OLD]);
  lab.engine.links.push({ id: LINK });
  lab.learn(RECENT);
  return lab;
}

describe('a new link', () => {
  it('is told only of the last ten seconds', () => {
    expect(addLink(9_000).namedTo(LINK, Kind.have)).toEqual([OLD, RECENT]);
    expect(addLink(11_000).namedTo(LINK, Kind.have)).toEqual([RECENT]);
  });

  it('is told of everything if its member has just come up', () => {
    const lab = addLink(11_000);
    lab.setState(LINK, 'up');
    expect(lab.namedTo(LINK, Kind.have)).toEqual([OLD, RECENT]);
  });

  it('is not told of everything because a profile has arrived before its author was up', () => {
    const lab = addLink(11_000);
    for (const state of ['down', 'up']) lab.setState(RECENT, state);
    expect(lab.namedTo(LINK, Kind.have)).toEqual([RECENT]);
  });

  it('is not told of a profile that it has announced', () => {
    const lab = addLink(9_000);
    lab.hearOf(RECENT, LINK);
    expect(lab.namedTo(LINK, Kind.have)).toEqual([OLD]);
  });

  it.each([
    ['it becomes the next on the ring', lab => lab.setState(NEXT, 'down')],
    ['the ring is cut', lab => lab.directory.abandoned(NEXT)],
    ['a member returns', lab => ['down', 'up'].forEach(state => lab.setState(RECENT, state))],
  ])('is told of the old profiles when %s', (_, change) => {
    const lab = addLink(11_000);
    expect(lab.namedTo(LINK, Kind.have, 11_000)).toEqual([RECENT]);
    change(lab);
    expect(lab.namedTo(LINK, Kind.have)).toContain(OLD);
  });
});

it.each([
  ['returns', lab => ['down', 'up'].forEach(state => lab.setState(OLD, state))],
  ['has its stream discarded', lab => lab.directory.abandoned(OLD)],
])('asks again for a profile that nobody sent when its author %s', (_, change) => {
  const lab = createDirectory();
  lab.hearOf(OLD, LINK);
  expect(lab.namedTo(OLD, Kind.want)).toEqual([OLD]);
  change(lab);
  expect(lab.namedTo(OLD, Kind.want)).toEqual([OLD]);
  lab.learn(OLD);
  change(lab);
  expect(lab.namedTo(OLD, Kind.want)).toEqual([]);
});

it('counts an announced profile as outdated until it arrives', () => {
  const lab = createDirectory();
  const isOutdated = () => lab.directory.isOutdated(OLD);
  expect(isOutdated()).toBe(false);
  lab.hearOf(OLD, LINK);
  expect(isOutdated()).toBe(true);
  // The author is the last source, and does not answer either.
  expect(lab.namedTo(OLD, Kind.want)).toEqual([OLD]);
  expect(isOutdated()).toBe(true);
  lab.learn(OLD);
  expect(isOutdated()).toBe(false);
});

it('asks an author again when its stream is discarded with the first request unacknowledged', () => {
  const lab = createDirectory();
  lab.unacknowledged.add(OLD);
  lab.hearOf(OLD, LINK);
  expect(lab.namedTo(OLD, Kind.want)).toEqual([OLD]);
  lab.unacknowledged.clear();
  lab.directory.abandoned(OLD);
  expect(lab.namedTo(OLD, Kind.want)).toEqual([OLD]);
});

function askSlowSource() {
  const lab = createDirectory();
  lab.unacknowledged.add(LINK);
  lab.hearOf(OLD, LINK);
  expect(lab.namedTo(OLD, Kind.want)).toEqual([]);
  return lab;
}

describe('while a source has not acknowledged the request for a profile', () => {
  it.each([
    ['the source acknowledges it', lab => lab.unacknowledged.clear()],
    ['the source is down', lab => lab.setState(LINK, 'down')],
    ['that needs no handshake', lab => (lab.engine.peer = () => ({}))],
  ])('the author is asked only when %s', (_, change) => {
    const lab = askSlowSource();
    change(lab);
    expect(lab.namedTo(OLD, Kind.want, 1_100)).toEqual([OLD]);
  });

  it('the author is asked after 30 s', () => {
    const lab = askSlowSource();
    expect(lab.namedTo(OLD, Kind.want, 24_000)).toEqual([]);
    expect(lab.namedTo(OLD, Kind.want, 2_000)).toEqual([OLD]);
  });

  it('an author that comes up meanwhile is not asked either', () => {
    const lab = askSlowSource();
    lab.setState(OLD, 'down');
    expect(lab.namedTo(OLD, Kind.want)).toEqual([]);
    lab.setState(OLD, 'up');
    expect(lab.namedTo(OLD, Kind.want)).toEqual([]);
    lab.unacknowledged.clear();
    expect(lab.namedTo(OLD, Kind.want, 1_100)).toEqual([OLD]);
  });

  it('another source is asked without a further wait', () => {
    const lab = askSlowSource();
    lab.hearOf(OLD, NEXT);
    expect(lab.namedTo(NEXT, Kind.want, 1_100)).toEqual([OLD]);
  });
});
