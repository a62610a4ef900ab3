import { beforeEach, describe, expect, it } from 'vitest';
import { OriginStream } from '../../../../../lib/engine/broadcast/stream/origin-stream.js';
import { queuedFor } from '../../../../../lib/engine/broadcast/stream/queued-segments.js';
import { Priority } from '../../../../../lib/engine/peers/outbox.js';
import type { Peer } from '../../../../../lib/engine/peers/peer.js';
import { Frame } from '../../../../../lib/engine/wire/frame.js';
import { writeMarker } from '../../../../../lib/engine/wire/marker-frame.js';
import { MessagePackWriter } from '../../../../../lib/engine/wire/message-pack-writer.js';
import { pack } from '../../../../support/engine/insider.js';
import { BOOT, BroadcastLab, ORIGIN } from '../broadcast-lab.js';

const stream = new OriginStream(ORIGIN, BOOT, 1, 0);
const PAYLOAD = new Uint8Array(600);

/** The frame of a segment: one of many, or a small message by itself. */
function frame(sequence: number, isSmall = false): Uint8Array {
  if (isSmall) return pack([Frame.segment, 1, ORIGIN, BOOT, sequence, 0, 1, PAYLOAD]);
  return pack([Frame.continuation, 1, stream.tag, sequence, 1, 60, PAYLOAD]);
}

let peer: Peer;

beforeEach(() => {
  peer = new BroadcastLab().link(1);
});

const push = (bytes: Uint8Array, priority = Priority.bulk) => peer.outbox.push(priority, bytes, stream.lane);
const queuedSmall = (sequences: number[]) =>
  sequences.filter(sequence => queuedFor(stream, peer)(frame(sequence, true)));
const marker = (first: number, last: number) =>
  writeMarker(new MessagePackWriter(200), stream, { first, last, zones: ['eu'] }, 1);

describe('what waits for a peer', () => {
  it('reaches from the first to the last segment of longer messages in its outbox', () => {
    for (const sequence of [20, 21, 22]) push(frame(sequence));
    const isQueued = queuedFor(stream, peer);
    expect([19, 20, 22, 23].map(sequence => isQueued(frame(sequence)))).toEqual([false, true, true, false]);
  });

  it('is not known where some were pushed out of their order', () => {
    for (const sequence of [20, 21, 4, 5]) push(frame(sequence));
    const isQueued = queuedFor(stream, peer);
    expect([5, 20].map(sequence => isQueued(frame(sequence)))).toEqual([false, false]);
  });

  it('does not hold small messages, which overtake the others', () => {
    for (const sequence of [20, 22]) push(frame(sequence));
    expect(queuedFor(stream, peer)(frame(21, true))).toBe(false);
  });

  it('includes the queued small messages', () => {
    for (const sequence of [20, 21, 22]) push(frame(sequence, true), Priority.event);
    expect(queuedSmall([19, 20, 22, 23])).toEqual([20, 22]);
  });

  it('excludes small messages that a graft queued at the lower priority of long ones', () => {
    for (const sequence of [20, 21, 22]) push(frame(sequence, true));
    expect(queuedSmall([20, 21, 22])).toEqual([]);
  });

  it('excludes the long messages between two queued small ones', () => {
    for (const sequence of [20, 22]) push(frame(sequence, true), Priority.event);
    expect(queuedFor(stream, peer)(frame(21))).toBe(false);
  });

  it('places a marker after the messages that it stands for', () => {
    for (const bytes of [marker(1, 19), frame(20, true), frame(21, true), marker(20, 21)]) push(bytes, Priority.event);
    expect(queuedSmall([19, 20, 21, 22])).toEqual([20, 21]);
  });

  it('is nothing when only others of the same lane wait', () => {
    const other = new OriginStream(ORIGIN, BOOT + 1, 1, 0);
    push(frame(20));
    expect(queuedFor(other, peer)(frame(20))).toBe(false);
  });

  it('is nothing when nothing waits', () => {
    expect(queuedFor(stream, peer)(frame(20))).toBe(false);
  });
});
