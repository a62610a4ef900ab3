import { beforeEach, describe, expect, it } from 'vitest';
import { StreamPosition } from '../../../../lib/engine/broadcast/stream/stream-position.js';
import { PositionSender } from '../../../../lib/engine/reconciliation/position-sender.js';
import { framesTo, idOf } from '../../../support/engine/engine-lab.js';
import { GossipLab } from '../broadcast/gossip-lab.js';

const positionOf = number => new StreamPosition(idOf(number), number);
const [A, B] = [1, 2].map(positionOf);

let lab, peer, sender, asked, lastPage;

/** A sender whose first page is acknowledged, unless the link is new. */
function start({ isNew = false, memberCount = 1, ...link } = {}) {
  lab = new GossipLab({ strategy: 'hub-and-spoke' }).withZones();
  peer = lab.link(1, link);
  asked = [];
  lastPage = 0;
  const recordFor = (_, joinedAt, { id, boot }, isRoutine) => {
    asked.push({ boot, joinedAt, isRoutine });
    return boot === 0 ? undefined : { id, boot, highest: 1, ageMs: 0, settled: 0, expired: 0, baseline: 0 };
  };
  sender = new PositionSender(lab.context, lab.peers, peer, { memberCount, recordFor }, () => ++lastPage);
  if (isNew) return;
  sender.sendBy(positionOf(0), 0);
  lab.pass(0);
  sender.acknowledged(1, 0, 0);
  asked = [];
  lab.drain();
}

/** The numbers of the positions on each page that is sent within this time. */
function pagesIn(ms) {
  lab.pass(ms);
  return framesTo(peer).map(([, , records]) => records.map(([, boot]) => boot));
}

/** When the next pages are sent. */
function sendTimes(count, afterEach = () => {}) {
  return Array.from({ length: count }, () => {
    while (pagesIn(lab.context.timers.deadline() - lab.now).length === 0 && lab.now < 200_000);
    afterEach();
    return Math.round(lab.now);
  });
}

beforeEach(() => start());

describe('a new link', () => {
  beforeEach(() => start({ isNew: true }));

  it('is sent nothing while there are no positions', () => {
    sender.sendPending(0);
    expect(pagesIn(0)).toEqual([]);
  });

  it('is asked with one empty page when it joined, counted from the first transmission', () => {
    sender.sendBy(A, 100);
    expect(pagesIn(100)).toEqual([[]]);
    sender.sendPending(100);
    sender.acknowledged(99, 0, 100);
    expect(pagesIn(150)).toEqual([[]]);
    sender.acknowledged(1, 30, 250);
    expect(pagesIn(0)).toEqual([[1]]);
    expect(asked).toMatchObject([{ joinedAt: 70 }]);
  });

  it('is taken to have joined at the latest time that its answers allow', () => {
    sender.sendBy(A, 0);
    for (const [page, memberForMs] of [
      [1, 50],
      [2, 20],
      [3, 90],
    ]) {
      lab.pass(0);
      sender.acknowledged(page, memberForMs, 0);
      if (page > 1) sender.sendBy(A, 0);
    }
    lab.pass(0);
    expect(asked.map(({ joinedAt }) => joinedAt)).toEqual([-50, -20, -20]);
  });
});

describe('a changed position', () => {
  it.each([
    ['isRingFeed', 3_000],
    ['isRingSubscriber', 3_000],
    ['isSubscriber', 30_000],
  ])('waits for a heartbeat to a link that %s for %i ms', (role, ms) => {
    peer.roles[role] = true;
    sender.queue(A, true, 0);
    expect([pagesIn(ms - 1), pagesIn(1)]).toEqual([[], [[1]]]);
  });

  it('does not leave with an acknowledgement, nor at the deadline of a page that was sent', () => {
    sender.sendBy(A, 100);
    sender.sendPending(0);
    sender.queue(B, true, 0);
    sender.acknowledged(lastPage, 0, 0);
    expect(pagesIn(1_000)).toEqual([[1]]);
  });

  it.each([
    [[true, true], true],
    [[false, true], false],
    [[true, false], false],
  ])('after the routine changes %j is routine: %s', (changes, isRoutine) => {
    for (const change of changes) sender.queue(A, change, 0);
    sender.sendPending(0);
    expect(asked).toMatchObject([{ isRoutine }]);
  });

  it('makes no page if it is cancelled, or if the peer does not need it', () => {
    sender.sendBy(A, 0);
    sender.sendBy(positionOf(0), 0);
    sender.cancel(A);
    expect(pagesIn(0)).toEqual([]);
  });

  it('is polled only while no acknowledgement is outstanding', () => {
    sender.poll(A, 0);
    expect(pagesIn(0)).toEqual([[1]]);
    sender.poll(B, 0);
    expect(pagesIn(0)).toEqual([]);
  });
});

describe('a page', () => {
  it('holds six positions, and waits while twenty others are unacknowledged', () => {
    for (let number = 1; number <= 130; number++) sender.sendBy(positionOf(number), 0);
    expect(pagesIn(0).map(page => page.length)).toEqual(Array(20).fill(6));
    sender.acknowledged(lastPage, 0, 0);
    expect(pagesIn(0)).toEqual([[121, 122, 123, 124, 125, 126]]);
    expect(lab.counters.positionsSent).toBe(126);
  });

  it('is repeated after 150 ms, then ever more slowly up to a second, and quickly again after an answer', () => {
    sender.sendBy(A, 0);
    const times = sendTimes(11);
    expect([...times.slice(0, 3), times[10] - times[9]]).toEqual([0, 150, 345, 1_000]);
    expect(lab.counters.positionsSent).toBe(1);
    sender.acknowledged(lastPage, 0, lab.now);
    expect(pagesIn(2_000)).toEqual([]);
    sender.sendBy(B, lab.now);
    expect([pagesIn(149), pagesIn(2)]).toEqual([[[2]], [[2]]]);
  });

  it('is repeated after three round trips on a long path', () => {
    start({ roundTripMs: 200 });
    sender.sendBy(A, 0);
    expect(sendTimes(2)).toEqual([0, 600]);
  });

  it('is repeated although another one was acknowledged', () => {
    for (const position of [A, B]) {
      sender.sendBy(position, 0);
      pagesIn(0);
    }
    sender.acknowledged(lastPage, 0, 0);
    expect(pagesIn(150)).toEqual([[1]]);
  });
});

describe('a border link', () => {
  const BORDER = { zone: 'far', bridge: 1 };

  it.each([
    [2, 3_000],
    [20, 10_000],
    [200, 30_000],
  ])('among %i members gets routine changes every %i ms', (memberCount, intervalMs) => {
    start({ ...BORDER, memberCount });
    sender.queue(A, true, 0);
    const [first, second] = sendTimes(2, () => {
      sender.acknowledged(lastPage, 0, lab.now);
      lab.pass(500);
      sender.queue(A, true, lab.now);
    });
    expect(second - first).toBe(intervalMs);
  });

  it('gets only other changes with a heartbeat', () => {
    start(BORDER);
    sender.queue(A, true, 0);
    sender.queue(B, false, 0);
    sender.sendPending(0);
    expect(pagesIn(0)).toEqual([[2]]);
  });

  it('gets each deferred position once, unless it is cancelled, and not as routine if it changed otherwise too', () => {
    start(BORDER);
    const [C, D] = [3, 4].map(positionOf);
    for (const position of [A, B, C]) sender.queue(position, true, 0);
    sender.queue(A, false, 0);
    sender.cancel(C);
    lab.pass(3_000);
    sender.queue(D, true, lab.now);
    lab.pass(3_000);
    expect(asked.map(({ boot, isRoutine }) => [boot, isRoutine])).toEqual([
      [1, false],
      [2, true],
      [4, true],
    ]);
  });

  it('leaves no timer behind when it closes', () => {
    start(BORDER);
    const timers = lab.context.timers.size;
    sender.sendBy(A, 0);
    lab.pass(0);
    sender.queue(A, true, 0);
    sender.queue(B, false, 0);
    sender.close();
    expect(lab.context.timers.size).toBe(timers);
  });
});
