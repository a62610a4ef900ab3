import { describe, expect, it } from 'vitest';
import { DIRECT_BURST_GAP_MS, MAX_DIRECT_LAG_MS } from '../../../../lib/engine/broadcast/routing/broadcast-tree.js';
import { NEAR_MS } from '../../../../lib/engine/congestion/round-trip.js';
import type { BroadcastEvent } from '../../../../lib/engine/context/engine-event.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { frameReader, framesTo } from '../../../support/engine/engine-lab.js';
import { pack } from '../../../support/engine/insider.js';
import { BOOT, BroadcastLab, ORIGIN } from './broadcast-lab.js';

const range = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, i) => first + i);

/** Each payload is the low byte of its sequence. */
function receive(lab: BroadcastLab, from: Peer, first: number, last: number, now = 0): void {
  const fields = [Frame.batch, 1, ORIGIN, BOOT, first, range(first, last).map(sequence => Uint8Array.of(sequence))];
  const { reader, length } = frameReader(fields);
  lab.dissemination.onSegment(from, Uint8Array.from(pack(fields)), 0, reader, length, now);
  lab.dissemination.datagramRead(from, now);
}

function delivered({ context: { events } }: BroadcastLab): number[][] {
  const all = Array.from({ length: events.length }, () => events.shift() as BroadcastEvent);
  return all.map(({ sequence, payload }) => [sequence, ...payload]);
}

/** The type, first sequence and number of messages of each queued frame. */
const shapes = (peer: Peer) =>
  framesTo(peer).map(([type, , , , first, next]) => [type, first, Array.isArray(next) ? next.length : 1]);

describe('messages that are broadcast together', () => {
  it('fill batches, and a remainder of one is a segment', () => {
    const lab = new BroadcastLab();
    const peer = lab.link(1);
    for (let i = 0; i < 23; i++) lab.dissemination.broadcast(new Uint8Array(100), undefined, 0);
    lab.dissemination.sendPending(0);
    expect(shapes(peer)).toEqual([
      [Frame.batch, 1, 11],
      [Frame.batch, 12, 11],
      [Frame.segment, 23, 1],
    ]);
    expect(lab.context.counters.segmentsSent).toBe(23);
  });

  it('share a batch only if their zones are equal', () => {
    const lab = new BroadcastLab();
    const peer = lab.link(1);
    for (const zones of [['a'], ['a'], ['b'], ['b', 'a'], undefined, undefined]) {
      lab.dissemination.broadcast(new Uint8Array(1), zones, 0);
    }
    lab.dissemination.sendPending(0);
    expect(framesTo(peer).map(frame => [frame[4], frame[frame[0] === Frame.batch ? 6 : 8]])).toEqual([
      [1, ['a']],
      [3, ['b']],
      [4, ['b', 'a']],
      [5, undefined],
    ]);
  });

  it('keep their sequences around a long message', () => {
    const lab = new BroadcastLab();
    const peer = lab.link(1);
    for (const bytes of [1, 1, 2_000, 1, 1]) lab.dissemination.broadcast(new Uint8Array(bytes), undefined, 0);
    lab.dissemination.sendPending(0);
    expect(shapes(peer).filter(([type]) => type === Frame.batch)).toEqual([
      [Frame.batch, 1, 2],
      [Frame.batch, 5, 2],
    ]);
    expect(lab.context.counters.segmentsSent).toBe(6);
  });
});

describe('a received batch', () => {
  it('is delivered message by message, and forwarded whole', () => {
    const lab = new BroadcastLab();
    const [from, to] = [lab.link(1), lab.link(2)];
    receive(lab, from, 1, 3);
    expect(delivered(lab)).toEqual(range(1, 3).map(sequence => [sequence, sequence]));
    expect(shapes(to)).toEqual([[Frame.batch, 1, 3]]);
  });

  it('delivers each message once, and forwards only those that are new', () => {
    const lab = new BroadcastLab();
    const [from, to] = [lab.link(1), lab.link(2)];
    receive(lab, from, 3, 4);
    framesTo(to);
    receive(lab, from, 1, 6);
    receive(lab, from, 2, 5);
    expect(delivered(lab)).toEqual([1, 2, 3, 4, 5, 6].map(sequence => [sequence, sequence]));
    expect(shapes(to).flatMap(([, first, count]) => range(first, first + count - 1))).toEqual([1, 2, 5, 6]);
    expect(lab.context.counters.segmentsDuplicate).toBe(6);
  });

  it('is retransmitted in the parts that a NACK names', () => {
    const lab = new BroadcastLab();
    const [from, to] = [lab.link(1), lab.link(2)];
    for (let first = 1; first < 200; first += 40) receive(lab, from, first, first + 39);
    framesTo(to);
    const { reader, length } = frameReader([Frame.nack, ORIGIN, BOOT, 1, 1, 39, 4, 200, 2]);
    lab.dissemination.cacheServer.onNack(to, reader, length, false, 0);
    expect(framesTo(to).map(frame => [frame[4], frame[7]])).toEqual(
      [1, 39, 40, 41, 42, 200].map(sequence => [sequence, Uint8Array.of(sequence)]),
    );
  });
});

function isExpected(roundTripMs: number, afterMs: number): boolean {
  const lab = new BroadcastLab();
  const [origin, forwarder] = [lab.link(0x77, roundTripMs), lab.link(2)];
  receive(lab, origin, 1, 50);
  lab.ihave(forwarder, 500, afterMs);
  return lab.stream()!.window.hasGap;
}

describe("an IHAVE that is ahead of the origin's burst", () => {
  it('opens no gap while a nearby origin is sending', () => expect(isExpected(1, 10)).toBe(false));
  it('opens one when the origin has stopped', () => expect(isExpected(1, DIRECT_BURST_GAP_MS)).toBe(true));
  it('opens one when the origin is far away', () => expect(isExpected(NEAR_MS, 10)).toBe(true));

  it("opens one when the origin's link stays behind", () => {
    const lab = new BroadcastLab();
    const [origin, forwarder] = [lab.link(0x77, 1), lab.link(2)];
    const gaps = range(0, MAX_DIRECT_LAG_MS / 10).map(step => {
      receive(lab, origin, 50 * step + 1, 50 * step + 50, 10 * step);
      lab.ihave(forwarder, 10_000 + step, 10 * step);
      return lab.stream()!.window.hasGap;
    });
    expect(gaps.indexOf(true)).toBe(MAX_DIRECT_LAG_MS / 10);
  });
});
