import { describe, expect, it } from 'vitest';
import { idOf } from '../lab.js';
import { setUp } from './directory-lab.js';

/** In the order of the ring. */
const [NEXT, LINK, OLD, RECENT] = [1, 2, 3, 4];

function createDirectory() {
  const { directory, member, learn, have, references } = setUp();
  const hearOf = (author, from) => have(from, [author, 1]);
  /** Lets time pass, and returns the authors that were named to the member since the last call. */
  const namedTo = (number, kind, ms = 5_000) =>
    references(kind, ms).flatMap(([to, author]) => (to === number ? [author] : []));
  return { directory, member, learn, hearOf, namedTo };
}

function addLink(afterMs) {
  const lab = createDirectory();
  lab.learn(OLD);
  expect(lab.namedTo(NEXT, 'have', afterMs)).toEqual([OLD]);
  lab.member(LINK).link();
  lab.learn(RECENT);
  return lab;
}

describe('a new link', () => {
  it('is told only of the last ten seconds', () => {
    expect(addLink(9_000).namedTo(LINK, 'have')).toEqual([OLD, RECENT]);
    expect(addLink(11_000).namedTo(LINK, 'have')).toEqual([RECENT]);
  });

  it('is told of everything if its member has just come up', () => {
    const lab = addLink(11_000);
    for (const state of ['suspect', 'up']) lab.member(LINK).become(state);
    expect(lab.namedTo(LINK, 'have')).toEqual([OLD, RECENT]);
  });

  it('is not told of everything because a profile has arrived before its author was up', () => {
    const lab = addLink(11_000);
    for (const state of ['down', 'up']) lab.member(RECENT).become(state);
    expect(lab.namedTo(LINK, 'have')).toEqual([RECENT]);
  });

  it('is not told of a profile that it has announced', () => {
    const lab = addLink(9_000);
    lab.hearOf(RECENT, LINK);
    expect(lab.namedTo(LINK, 'have')).toEqual([OLD]);
  });

  it.each([
    ['it becomes the next on the ring', lab => lab.member(NEXT).become('down')],
    ['the ring is cut', lab => lab.member(NEXT).discardStream()],
    ['a member returns', lab => ['down', 'up'].forEach(state => lab.member(RECENT).become(state))],
  ])('is told of the old profiles when %s', (_, change) => {
    const lab = addLink(11_000);
    expect(lab.namedTo(LINK, 'have', 11_000)).toEqual([RECENT]);
    change(lab);
    expect(lab.namedTo(LINK, 'have')).toContain(OLD);
  });
});

it.each([
  ['returns', lab => ['down', 'up'].forEach(state => lab.member(OLD).become(state))],
  ['has its stream discarded', lab => lab.member(OLD).discardStream()],
])('asks again for a profile that nobody sent when its author %s', (_, change) => {
  const lab = createDirectory();
  lab.hearOf(OLD, LINK);
  expect(lab.namedTo(OLD, 'want')).toEqual([OLD]);
  change(lab);
  expect(lab.namedTo(OLD, 'want')).toEqual([OLD]);
  lab.learn(OLD);
  change(lab);
  expect(lab.namedTo(OLD, 'want')).toEqual([]);
});

it('counts an announced profile as outdated until it arrives', () => {
  const lab = createDirectory();
  const isOutdated = () => lab.directory.isOutdated(idOf(OLD));
  expect(isOutdated()).toBe(false);
  lab.hearOf(OLD, LINK);
  expect(isOutdated()).toBe(true);
  // The author is the last source, and does not answer either.
  expect(lab.namedTo(OLD, 'want')).toEqual([OLD]);
  expect(isOutdated()).toBe(true);
  lab.learn(OLD);
  expect(isOutdated()).toBe(false);
});

it('asks an author again when its stream is discarded with the first request unacknowledged', () => {
  const lab = createDirectory();
  lab.member(OLD).queuedBytes = 50;
  lab.hearOf(OLD, LINK);
  expect(lab.namedTo(OLD, 'want')).toEqual([OLD]);
  lab.member(OLD).queuedBytes = 0;
  lab.member(OLD).discardStream();
  expect(lab.namedTo(OLD, 'want')).toEqual([OLD]);
});

function askSlowSource() {
  const lab = createDirectory();
  lab.member(LINK).queuedBytes = 50;
  lab.hearOf(OLD, LINK);
  expect(lab.namedTo(OLD, 'want')).toEqual([]);
  return lab;
}

describe('while a source has not acknowledged the request for a profile', () => {
  it.each([
    ['the source acknowledges it', lab => (lab.member(LINK).queuedBytes = 0)],
    ['the source is down', lab => lab.member(LINK).become('down')],
    ['that needs no handshake', lab => lab.member(OLD).connect()],
  ])('the author is asked only when %s', (_, change) => {
    const lab = askSlowSource();
    change(lab);
    expect(lab.namedTo(OLD, 'want', 1_100)).toEqual([OLD]);
  });

  it('the author is asked after 30 s', () => {
    const lab = askSlowSource();
    expect(lab.namedTo(OLD, 'want', 24_000)).toEqual([]);
    expect(lab.namedTo(OLD, 'want', 2_000)).toEqual([OLD]);
  });

  it('an author that comes up meanwhile is not asked either', () => {
    const lab = askSlowSource();
    lab.member(OLD).become('down');
    expect(lab.namedTo(OLD, 'want')).toEqual([]);
    lab.member(OLD).become('up');
    expect(lab.namedTo(OLD, 'want')).toEqual([]);
    lab.member(LINK).queuedBytes = 0;
    expect(lab.namedTo(OLD, 'want', 1_100)).toEqual([OLD]);
  });

  it('another source is asked without a further wait', () => {
    const lab = askSlowSource();
    lab.hearOf(OLD, NEXT);
    expect(lab.namedTo(NEXT, 'want', 1_100)).toEqual([OLD]);
  });
});
