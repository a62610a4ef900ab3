import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Segmentation } from '../../../lib/engine/broadcast/message/segmentation.js';
import { OriginStream } from '../../../lib/engine/broadcast/stream/origin-stream.js';
import { SegmentCache } from '../../../lib/engine/broadcast/stream/segment-cache.js';
import type { BroadcastEvent } from '../../../lib/engine/context/engine-event.js';
import type { Peer } from '../../../lib/engine/peers/peer.js';
import { ForwardingMode, Frame } from '../../../lib/engine/wire/frame.js';
import { MessagePackReader } from '../../../lib/engine/wire/message-pack-reader.js';
import { decode } from '@msgpack/msgpack';
import { EngineLab, framesTo } from '../../support/engine/engine-lab.js';
import { BOOT, BroadcastLab, ORIGIN } from '../../unit/engine/broadcast/broadcast-lab.js';

/** Reads a datagram as the engine does. */
function read({ dissemination }: BroadcastLab, from: Peer, datagram: Uint8Array, now: number): void {
  const reader = new MessagePackReader();
  reader.reset(datagram);
  while (!reader.isAtEnd) {
    const start = reader.position;
    const length = reader.array();
    reader.uint();
    dissemination.onSegment(from, datagram, start, reader, length, now);
  }
  expect(reader.failed).toBe(false);
  dissemination.datagramRead(from, now);
}

/** The segments of messages of these lengths, each of which is full of its own number. */
function segmentsOf(lengths: readonly number[]): Uint8Array[] {
  const { context, peers } = new EngineLab();
  const cutter = new Segmentation(context, new OriginStream(ORIGIN, BOOT, 1, 0), peers, new SegmentCache());
  return lengths.flatMap((length, i) => {
    const message = payloadOf(length, i);
    const frames: Uint8Array[] = [];
    cutter.begin(length, undefined);
    for (let frame = cutter.next(message); frame !== undefined; frame = cutter.next(message))
      frames.push(frame.slice());
    return frames;
  });
}

/** A plain Uint8Array, like the plaintext that a session returns. */
function joined(frames: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(frames));
}

/** Tells payloads apart, and is readable when they differ. */
function digestOf(payload: Uint8Array): string {
  return `${payload.length} ${createHash('sha256').update(payload).digest('hex').slice(0, 8)}`;
}

function payloadOf(length: number, number: number): Uint8Array {
  const period = new Uint8Array(256).map((_, at) => number + at * 7);
  return new Uint8Array(Buffer.alloc(length, period));
}

/** What was delivered, by the sequence of its first segment. */
function deliveredBy({ context }: BroadcastLab): Map<number, Uint8Array> {
  const payloads = new Map<number, Uint8Array>();
  for (let event = context.events.shift(); event !== undefined; event = context.events.shift()) {
    const { sequence, payload } = event as BroadcastEvent;
    expect(payloads.has(sequence)).toBe(false);
    payloads.set(sequence, payload);
  }
  return payloads;
}

/** Messages of one to seven segments, in their order or another one, some of them torn between datagrams. */
const traffic = fc.record({
  lengths: fc.array(fc.integer({ min: 0, max: 7_000 }), { minLength: 1, maxLength: 8 }),
  swaps: fc.array(fc.tuple(fc.nat(30), fc.nat(30)), { maxLength: 4 }),
  framesPerDatagram: fc.integer({ min: 1, max: 30 }),
});

describe('messages that come in datagrams with others', () => {
  it.each([
    ['are whole', false],
    ['are whole, also for those whom they are passed on to', true],
  ])('%s, whatever their order, and can be repeated', async (_, isForwarded) => {
    let passedOn = 0;
    await fc.assert(
      fc.property(traffic, ({ lengths, swaps, framesPerDatagram }) => {
        const lab = new BroadcastLab();
        const from = lab.link(1);
        const to = isForwarded ? lab.link(2) : undefined;
        const frames = segmentsOf(lengths);
        const inOrder = frames.map(frame => frame.slice());
        for (const [a, b] of swaps) {
          if (Math.max(a, b) < frames.length) [frames[a], frames[b]] = [frames[b]!, frames[a]!];
        }
        // A continuation omits its origin, so the stream must be known.
        lab.ihave(from, 1, 1_000);
        if (to !== undefined) lab.requestMode(to, ForwardingMode.eager, 0, 1_000);
        const datagrams: Uint8Array[] = [];
        for (let i = 0; i < frames.length; i += framesPerDatagram) {
          datagrams.push(joined(frames.slice(i, i + framesPerDatagram)));
          read(lab, from, datagrams.at(-1)!, 1_001);
        }

        let sequence = 1;
        const delivered = deliveredBy(lab);
        for (const [i, length] of lengths.entries()) {
          expect(digestOf(delivered.get(sequence)!)).toBe(digestOf(payloadOf(length, i)));
          sequence += segmentsOf([length]).length;
        }
        expect(delivered.size).toBe(lengths.length);

        const sent = new Set(inOrder.map(frame => digestOf((decode(frame) as Uint8Array[]).at(-1)!)));
        const segments =
          to === undefined
            ? []
            : framesTo(to).filter(([type]) => type === Frame.segment || type === Frame.continuation);
        passedOn += segments.length;
        const forwarded = segments.map(segment => digestOf(segment.at(-1) as Uint8Array));
        expect(forwarded.filter(digest => !sent.has(digest))).toEqual([]);

        // Listeners own the bytes from here on.
        for (const datagram of datagrams) datagram.fill(0);
        const { cache } = lab.dissemination as unknown as { cache: SegmentCache };
        for (const [i, frame] of inOrder.entries()) {
          // They came over one link, and would go over the next.
          frame[2]!++;
          expect(digestOf(cache.get(lab.stream()!, i + 1)!)).toBe(digestOf(frame));
        }
      }),
      { seed: 7, numRuns: 200 },
    );
    expect(passedOn > 200).toBe(isForwarded);
  });

  it('take no memory of their own when they are whole in one datagram', () => {
    const lab = new BroadcastLab();
    const datagram = joined(segmentsOf([5_000, 100, 9_000]));
    read(lab, lab.link(1), datagram, 1);
    const memory = [...deliveredBy(lab).values()].map(payload => payload.buffer);
    expect(memory).toEqual([datagram.buffer, datagram.buffer, datagram.buffer]);
  });
});
