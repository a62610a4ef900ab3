import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import {
  SUSPICION_WINDOW_MS,
  MIN_UNCONFIRMED_SUSPICIONS,
  UNCONFIRMED_SUSPICION_RATIO,
  CHANCE_OF_SILENCE,
  FailureDetector,
  HELPERS,
  INDIRECT_PROBE_RATIO,
  judge,
  MAX_FAILURE_PROBES,
  pickHelpers,
  ROUNDS,
  triesForVerdict,
  VERDICT_RATIO,
  type Verdict,
} from '../../../../lib/engine/membership/failure-detector.js';
import { STALL_GRACE_MS, LATE_TIMER_MS, LocalHealth } from '../../../../lib/engine/membership/local-health.js';
import { MAX_PINGS } from '../../../../lib/engine/peers/heartbeats.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { EngineLab, idOf } from '../../../support/engine/engine-lab.js';
import { checkDetector } from '../../../support/engine/invariants.js';

/** At an interval of a second and three missed. */
const VERDICT_MS = 1_200;

describe('the verdict on a silent member', () => {
  it.each([
    // Asked, acks, nacks, other members exist, already suspect, verdict.
    [3, 0, 3, true, false, 'suspect'],
    [3, 0, 2, true, false, 'suspect'],
    [3, 0, 1, true, false, 'local_fault'],
    [3, 0, 0, true, false, 'local_fault'],
    [3, 1, 2, true, false, 'unreachable'],
    [3, 3, 0, true, false, 'unreachable'],
    [6, 1, 5, true, false, 'unreachable'],
    [6, 0, 2, true, false, 'suspect'],
    [6, 0, 1, true, false, 'local_fault'],
    [2, 0, 2, true, false, 'suspect'],
    [2, 0, 1, true, false, 'suspect'],
    [2, 0, 0, true, false, 'local_fault'],
    [3, 0, 1, true, false, 'local_fault'],
    [1, 0, 1, true, false, 'suspect'],
    [1, 0, 0, true, false, 'local_fault'],
    [0, 0, 0, true, false, 'local_fault'],
    [0, 0, 0, false, false, 'suspect'],
    // The first suspecter has already run indirect probes.
    [3, 0, 0, true, true, 'suspect'],
    [0, 0, 0, true, true, 'suspect'],
    [3, 1, 2, true, true, 'unreachable'],
  ] as const)('with %d asked, %d acks, %d nacks, other members: %s, already suspect: %s, is %s', (...row) => {
    const [asked, acks, nacks, hasOthers, isSuspected, verdict] = row;
    expect(judge({ asked, acks: acks, nacks: nacks, hasOthers, isSuspected })).toBe(verdict);
  });

  it('is never suspect after an ack', async () => {
    const testimonies = fc.record({
      asked: fc.nat(6),
      acks: fc.integer({ min: 1, max: 6 }),
      nacks: fc.nat(6),
      hasOthers: fc.boolean(),
      isSuspected: fc.boolean(),
    });
    await fc.assert(
      fc.property(testimonies, testimony => {
        expect(judge(testimony)).toBe('unreachable');
      }),
      { seed: 1 },
    );
  });
});

describe('the tries needed for a verdict', () => {
  it.each([
    [1, 4],
    [0.95, 4],
    [0.8, 6],
    [0.6, 11],
    [0.5, 14],
    [0.4, 19],
    [0, 19],
  ])('at an answer rate of %d are %d', (answerRate, tries) => {
    expect(triesForVerdict(answerRate)).toBe(tries);
  });

  it('are the fewest that meet the false positive target', async () => {
    await fc.assert(
      fc.property(fc.double({ min: 0.4, max: 0.95, noNaN: true }), rate => {
        const tries = triesForVerdict(rate);
        expect((1 - rate) ** tries).toBeLessThanOrEqual(CHANCE_OF_SILENCE * (1 + 1e-9));
        expect((1 - rate) ** (tries - 1)).toBeGreaterThan(CHANCE_OF_SILENCE * (1 - 1e-9));
      }),
      { seed: 2 },
    );
  });

  it('are never more than are made', () => {
    expect(triesForVerdict(0)).toBeLessThan(MAX_PINGS);
  });
});

it('helpers time out before the requester does', () => {
  expect(INDIRECT_PROBE_RATIO).toBeLessThan(VERDICT_RATIO);
});

let lab: EngineLab;
let health: LocalHealth;
let detector: FailureDetector;
/** Live members other than the probed one. */
let others: number;
/** Indirect probe requests, by node number. */
let asked: [helper: number, about: number][];
let dialled: number[];
/** Times of the `seekOthers` calls. */
let sought: number[];
let judged: { number: number; verdict: Verdict; at: number }[];
/** Hello answer times, confirmed suspicions and suspected members. */
let answered: Map<number, number>;
let shared: Set<number>;
let accused: Set<number>;

const numberOf = (id: string) => Number.parseInt(id.slice(0, 8), 16);

beforeEach(() => {
  lab = new EngineLab();
  health = new LocalHealth();
  others = 100;
  asked = [];
  dialled = [];
  sought = [];
  judged = [];
  answered = new Map();
  shared = new Set();
  accused = new Set();
  detector = new FailureDetector(lab.context, lab.peers, health, {
    othersThan: () => others,
    requestIndirectProbe: (helper, id) => asked.push([numberOf(helper.id), numberOf(id)]),
    dial: id => dialled.push(numberOf(id)),
    seekOthers: now => sought.push(now),
    isSuspected: id => accused.has(numberOf(id)),
    isAnswering: (id, since) => (answered.get(numberOf(id)) ?? -Infinity) > since,
    judged: (id, verdict, at) => judged.push({ number: numberOf(id), verdict, at }),
    isUnconfirmed: id => !shared.has(numberOf(id)),
  });
});

/** A link that has left enough heartbeats unanswered for a verdict. */
function silentLink(number: number): Peer {
  const peer = lab.meet(number, { isSubscriber: true });
  peer.heartbeat.pings = MAX_PINGS;
  return peer;
}

/** Responsive links. */
function links(...numbers: number[]): Peer[] {
  return numbers.map(number => {
    const peer = lab.meet(number, { isSubscriber: true });
    peer.lastReceivedAt = 1e6;
    return peer;
  });
}

const helpersAsked = () => asked.map(([helper]) => helper);

/** All helpers return the same result, by default as the first round ends. */
function testify(number: number, isReached: boolean, helpers = helpersAsked(), now = VERDICT_MS): void {
  for (const helper of helpers) detector.probeAnswered(lab.peers.get(idOf(helper))!, idOf(number), isReached, now);
}

describe('starting a probe', () => {
  it('repeatedly has no further effect', () => {
    silentLink(1);
    links(2, 3, 4);
    for (let now = 0; now < 1_000; now += 150) detector.startProbe(idOf(1), 0, now);
    expect(asked.length).toBe(HELPERS);
    expect(detector.size).toBe(1);
  });

  it('is deferred above the limit of concurrent probes', () => {
    links(2, 3, 4);
    for (let number = 0x100; number < 0x100 + MAX_FAILURE_PROBES + 50; number++)
      detector.startProbe(idOf(number), 0, 0);
    expect(detector.size).toBe(MAX_FAILURE_PROBES);
    checkDetector(detector);
    detector.cancelProbe(idOf(0x100));
    detector.startProbe(idOf(0x100 + MAX_FAILURE_PROBES), 0, 10);
    expect(dialled.at(-1)).toBe(0x100 + MAX_FAILURE_PROBES);
    expect(detector.size).toBe(MAX_FAILURE_PROBES);
  });
});

describe('helpers', () => {
  it('are chosen at random', () => {
    const random = new SeededRandom(3).fill;
    const peers = links(...Array.from({ length: 10 }, (_, i) => i + 1));
    const chosen = new Map<number, number>();
    for (let i = 0; i < 1_000; i++) {
      for (const { id } of pickHelpers([...peers], 0, random)) {
        chosen.set(numberOf(id), (chosen.get(numberOf(id)) ?? 0) + 1);
      }
    }
    expect(chosen.size).toBe(10);
    for (const times of chosen.values()) {
      expect(times).toBeGreaterThan(240);
      expect(times).toBeLessThan(360);
    }
  });

  it('are ignored if they were not asked', () => {
    silentLink(1);
    const [, , , , stranger] = links(2, 3, 4, 5, 6);
    detector.startProbe(idOf(1), 0, 0);
    const unasked = [2, 3, 4, 5, 6].find(number => !helpersAsked().includes(number))!;
    detector.probeAnswered(lab.peers.get(idOf(unasked))!, idOf(1), true, 0);
    detector.probeAnswered(stranger!, idOf(99), true, 0);
    testify(1, false);
    lab.advanceTo(VERDICT_MS);
    expect(judged).toMatchObject([{ verdict: 'suspect' }]);
  });

  it('count once each', () => {
    silentLink(1);
    links(2, 3, 4);
    detector.startProbe(idOf(1), 0, 0);
    const [helper] = helpersAsked();
    for (let i = 0; i < 3; i++) testify(1, false, [helper!]);
    lab.advanceTo(VERDICT_MS);
    expect(judged).toEqual([]);
  });
});

describe('nacks', () => {
  it.each([
    ['end the round at once', true, 950, 950],
    ['end the round no sooner than a helper probes', true, 100, 900],
    ['do not end the round for a member without a session', false, 950, VERDICT_MS],
  ])('%s', (_, hasSession, nackAt, verdictAt) => {
    if (hasSession) silentLink(1);
    links(2, 3, 4);
    detector.startProbe(idOf(1), 0, 0);
    testify(1, false, helpersAsked(), nackAt);
    lab.advanceTo(VERDICT_MS);
    expect(judged).toEqual([{ number: 1, verdict: 'suspect', at: expect.closeTo(verdictAt) }]);
  });
});

describe('where no link answers', () => {
  beforeEach(() => {
    for (const number of [1, 2, 3, 4]) silentLink(number);
  });

  it('others are sought', () => {
    detector.startProbe(idOf(1), 0, 700);
    expect(sought).toEqual([700]);
    expect(new Set(helpersAsked())).toEqual(new Set([2, 3, 4]));
  });

  it('a newly connected peer becomes a helper', () => {
    detector.startProbe(idOf(1), 0, 0);
    detector.startProbe(idOf(2), 0, 0);
    asked = [];
    for (const number of [5, 6, 7, 8]) {
      const newcomer = lab.meet(number);
      newcomer.lastReceivedAt = 10;
      detector.peerConnected(newcomer, 10);
    }
    expect(asked).toEqual([5, 6, 7].flatMap(helper => [1, 2].map(about => [helper, about])));
    testify(1, false, [5, 6]);
    testify(2, true, [5]);
    lab.advanceTo(VERDICT_MS);
    expect(judged.map(({ number, verdict }) => [number, verdict])).toEqual([
      [1, 'suspect'],
      [2, 'unreachable'],
    ]);
  });

  it('responsive peers are asked first', () => {
    for (const number of [5, 6, 7]) lab.meet(number).lastReceivedAt = 10;
    detector.startProbe(idOf(1), 0, 20);
    expect(new Set(helpersAsked())).toEqual(new Set([5, 6, 7]));
  });
});

describe('a probe', () => {
  beforeEach(() => {
    silentLink(1);
    links(2, 3, 4, 5, 6, 7);
    detector.startProbe(idOf(1), 0, 0);
  });

  it('runs a longer second round with other helpers when too few answer', () => {
    lab.advanceTo(VERDICT_MS);
    expect(judged).toEqual([]);
    expect(health.score(VERDICT_MS)).toBe(1);
    expect(asked.length).toBe(ROUNDS * HELPERS);
    expect(new Set(helpersAsked()).size).toBe(ROUNDS * HELPERS);
    testify(1, false, helpersAsked().slice(HELPERS), 3 * VERDICT_MS);
    lab.advanceTo(VERDICT_MS + 2 * VERDICT_MS - 1);
    expect(judged).toEqual([]);
    lab.advanceTo(3 * VERDICT_MS);
    expect(judged).toMatchObject([{ verdict: 'suspect' }]);
  });

  it('needs no nack if the member becomes suspect meanwhile', () => {
    accused.add(1);
    lab.advanceTo(VERDICT_MS);
    expect(judged).toMatchObject([{ verdict: 'suspect' }]);
    expect(health.score(VERDICT_MS)).toBe(0);
  });

  it('ends as a local fault when no helper answers', () => {
    lab.advanceTo(60_000);
    expect(judged).toMatchObject([{ verdict: 'local_fault' }]);
    expect(asked.length).toBe(ROUNDS * HELPERS);
    expect(detector.size).toBe(0);
  });

  it('is closed when a session is made with the member', () => {
    testify(1, false);
    detector.cancelProbe(idOf(1));
    expect([detector.size, lab.context.timers.size]).toEqual([0, 0]);
    lab.advanceTo(60_000);
    expect(judged).toEqual([]);
  });

  it('is closed when the member is no longer a link', () => {
    testify(1, false);
    const peer = lab.peers.get(idOf(1))!;
    peer.roles.isSubscriber = false;
    lab.peers.refreshLink(peer);
    lab.advanceTo(60_000);
    expect([judged, detector.size]).toEqual([[], 0]);
  });

  it('waits for more heartbeat retries on a lossy link', () => {
    const peer = lab.peers.get(idOf(1))!;
    peer.heartbeat.answerRate = 0.4;
    peer.heartbeat.pings = triesForVerdict(0.4) - 1;
    testify(1, false);
    lab.advanceTo(5_000);
    expect([judged, detector.size]).toEqual([[], 1]);
    peer.heartbeat.pings++;
    lab.advanceTo(5_200);
    expect(judged).toMatchObject([{ verdict: 'suspect' }]);
  });

  it('waits for unread answers after a local stall', () => {
    testify(1, false);
    const now = VERDICT_MS + LATE_TIMER_MS;
    health.woke(now, LATE_TIMER_MS);
    lab.context.timers.fireDue(now);
    lab.advanceTo(now + STALL_GRACE_MS - 1);
    expect(judged).toEqual([]);
    lab.peers.get(idOf(1))!.lastReceivedAt = now + 5;
    lab.advanceTo(60_000);
    expect(judged).toEqual([]);
  });
});

describe('where there are few to ask', () => {
  beforeEach(() => {
    silentLink(1);
    links(2);
    detector.startProbe(idOf(1), 0, 0);
    lab.advanceTo(VERDICT_MS);
  });

  it('a silent helper counts once, however often it was asked', () => {
    testify(1, false, [2, 2]);
    lab.advanceTo(60_000);
    expect(judged).toMatchObject([{ verdict: 'suspect' }]);
    expect(asked.length).toBe(ROUNDS);
  });
});

const range = (first: number, count: number) => Array.from({ length: count }, (_, i) => first + i);

/** All helpers nack these members. */
function accuseAll(numbers: readonly number[], now: number): Verdict[] {
  judged = [];
  for (const number of numbers) {
    asked = [];
    detector.startProbe(idOf(number), now, now);
    testify(number, false);
  }
  lab.advanceTo(now + 4 * VERDICT_MS);
  return judged.map(({ verdict }) => verdict);
}

const times = (verdict: Verdict, count: number) => range(0, count).map(() => verdict);

describe('suspicions', () => {
  beforeEach(() => links(2, 3, 4, 5));

  it('that are unconfirmed are limited to a fraction of the members', () => {
    const most = UNCONFIRMED_SUSPICION_RATIO * others;
    expect(accuseAll(range(0x100, most + 5), 0)).toEqual([...times('suspect', most), ...times('local_fault', 5)]);
    expect(health.score(VERDICT_MS)).toBeGreaterThan(0);
  });

  it('that are confirmed, or ended in down, do not count', () => {
    others = 10;
    const first = range(0x100, MIN_UNCONFIRMED_SUSPICIONS);
    accuseAll(first, 0);
    for (const number of first) shared.add(number);
    expect(accuseAll(range(0x200, MIN_UNCONFIRMED_SUSPICIONS), 6_000)).toEqual(
      times('suspect', MIN_UNCONFIRMED_SUSPICIONS),
    );
  });

  it('are forgotten after a while', () => {
    others = 10;
    accuseAll(range(0x100, MIN_UNCONFIRMED_SUSPICIONS), 0);
    expect(accuseAll([0x200], 20_000)).toEqual(['local_fault']);
    expect(accuseAll([0x300], VERDICT_MS + SUSPICION_WINDOW_MS)).toEqual(['suspect']);
  });
});
