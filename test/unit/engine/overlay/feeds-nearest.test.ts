import { describe, expect, it } from 'vitest';
import { REVIEW_MS, REVIEW_SAMPLES } from '../../../../lib/engine/overlay/feed-review.js';
import { SELECTION_DELAY_MS } from '../../../../lib/engine/overlay/feeds.js';
import { idOf } from '../../../support/engine/engine-lab.js';
import { FeedsLab } from './feeds-lab.js';

let lab: FeedsLab;

/** The round trip of a session with it is measured. */
function measure(number: number, roundTripMs: number | undefined, now: number): void {
  const peer = lab.peers.get(idOf(number))!;
  if (roundTripMs === undefined) return;
  peer.roundTrip.sample(roundTripMs, now);
  lab.feeds.measured(peer, now);
}

const FAR = 80;

/** Connects all members with this round trip, and accepts all subscriptions. */
function startNearest(roundTripMs: (number: number) => number | undefined, count = 30): void {
  lab = new FeedsLab({ strategy: 'nearest' });
  lab.know(0, ...Array.from({ length: count }, (_, i) => i + 1));
  for (let number = 1; number <= count; number++) {
    lab.meet(number);
    measure(number, roundTripMs(number), 0);
  }
  lab.settle(1_000);
}

/** Counts exploration dials in ten seconds, with all members at this address. */
function probedAt(address: string): number {
  lab = new FeedsLab({ strategy: 'nearest' });
  lab.know(0, ...Array.from({ length: 40 }, (_, i) => i + 1));
  for (const member of lab.table.live) member.endpoint = { address, port: member.endpoint.port };
  lab.advanceTo(SELECTION_DELAY_MS);
  const wanted = new Set(lab.dialled);
  lab.advanceTo(10_000);
  return lab.dialled.filter(id => !wanted.has(id)).length;
}

describe('with the strategy nearest', () => {
  it('a near feed stays when the nearer one that was to take its place refuses, though others are as near', () => {
    startNearest(number => (number >= 11 && number <= 14 ? 5 + number / 100 : FAR));
    const before = lab.feedNumbers();
    measure(20, 1, 2_000);
    lab.advanceTo(2_000 + SELECTION_DELAY_MS);
    for (const number of [11, 12, 13, 14]) measure(number, 5 - number / 100, 2_100);
    lab.feeds.refused(lab.peers.get(idOf(20))!, 2_200);
    lab.settle(2_200 + SELECTION_DELAY_MS);
    expect(lab.feedNumbers()).toEqual(before);
  });

  it('no feed is replaced in a cluster that may have no others', () => {
    startNearest(number => (number === 8 || number === 9 ? 5 : FAR), 10);
    const before = lab.feedNumbers();
    for (const link of lab.peers.links) {
      for (let i = 0; i < REVIEW_SAMPLES; i++) link.timeliness.sample(link.roundTrip.minimumMs === FAR ? 200 : 0);
    }
    lab.advanceTo(2 * REVIEW_MS);
    expect(lab.feedNumbers()).toEqual(before);
  });

  it('feeds on the same host count as near, whatever their round trip', () => {
    expect(probedAt('10.0.0.1')).toBeGreaterThan(0);
    expect(probedAt('127.0.0.1')).toBe(0);
  });

  it('a failed dial counts as a probe unless it was for a feed', () => {
    lab = new FeedsLab({ strategy: 'nearest' });
    lab.know(0, ...Array.from({ length: 40 }, (_, i) => i + 1));
    lab.advanceTo(SELECTION_DELAY_MS);
    const wanted = new Set(lab.dialled);
    lab.advanceTo(900);
    const probed = lab.dialled.find(id => !wanted.has(id))!;
    const other = [...wanted][0]!;
    for (const id of [probed, other]) lab.feeds.dialFailed(id, 15_000);
    expect([probed, other].map(id => lab.table.get(id)!.history.avoidUntil > 15_000)).toEqual([false, true]);
  });
});
