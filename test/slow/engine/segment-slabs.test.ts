import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { OriginStream } from '../../../lib/engine/broadcast/stream/origin-stream.js';
import { SegmentCache } from '../../../lib/engine/broadcast/stream/segment-cache.js';
import { Segmentation } from '../../../lib/engine/broadcast/message/segmentation.js';
import { Priority } from '../../../lib/engine/peers/outbox.js';
import type { Peer } from '../../../lib/engine/peers/peer.js';
import { EngineLab } from '../../support/engine/engine-lab.js';

const own = new OriginStream(new Uint8Array(16).fill(3), 5, 1, 0);

/** A node with two links, and snapshots of the frames queued for them. */
class Sender extends EngineLab {
  readonly links = [this.meet(1, { isSubscriber: true }), this.meet(2, { isSubscriber: true })];
  readonly cutter = new Segmentation(this.context, own, this.peers, new SegmentCache());
  readonly buffers = new Set<ArrayBufferLike>();
  /** Segments that were overwritten before they were sent. */
  damaged = 0;
  private readonly waiting = new Map<Peer, Set<string>>(this.links.map(link => [link, new Set()]));

  send(bytes: number): void {
    const message = new Uint8Array(bytes).fill(this.cutter.sequence);
    this.cutter.begin(bytes, undefined);
    for (let frame = this.cutter.next(message); frame !== undefined; frame = this.cutter.next(message)) {
      this.buffers.add(frame.buffer);
      const priority = this.cutter.segment.count > 1 ? Priority.bulk : Priority.event;
      for (const link of this.links) {
        if (this.peers.send(link, priority, frame, own.lane)) this.waiting.get(link)!.add(textOf(frame));
      }
    }
  }

  /** Dequeues up to the given number of segments for a link. */
  drain(link: Peer, count: number): void {
    for (let i = 0; i < count && !link.outbox.isEmpty; i++) {
      if (!this.waiting.get(link)!.delete(textOf(link.outbox.shift(Infinity, true)!))) this.damaged++;
    }
  }
}

function textOf(frame: Uint8Array): string {
  return Buffer.from(frame).toString('latin1');
}

describe('the memory of our own segments', () => {
  it('is used again when they were sent: ten thousand take as much as two', () => {
    const sender = new Sender();
    for (let i = 0; i < 10_000; i++) {
      sender.send(5_000);
      for (const link of sender.links) sender.drain(link, 5);
    }
    expect([sender.damaged, sender.buffers.size <= 2]).toEqual([0, true]);
  });

  it('is never used again while any link has still to send them', async () => {
    const steps = fc.array(
      fc.oneof(
        fc.record({ bytes: fc.oneof(fc.integer({ min: 500, max: 1_100 }), fc.integer({ min: 2_000, max: 150_000 })) }),
        fc.record({ link: fc.nat(1), count: fc.nat(200) }),
      ),
      { minLength: 20, maxLength: 100 },
    );
    let segments = 0;
    let buffers = 0;
    await fc.assert(
      fc.property(steps, todo => {
        const sender = new Sender();
        for (const step of todo) {
          if ('bytes' in step) sender.send(step.bytes);
          else sender.drain(sender.links[step.link]!, step.count);
        }
        for (const link of sender.links) sender.drain(link, Infinity);
        expect(sender.damaged).toBe(0);
        segments += sender.cutter.sequence;
        buffers += sender.buffers.size;
      }),
      { seed: 3, numRuns: 100 },
    );
    // Some slabs were reused: each holds 14 full segments.
    expect(buffers).toBeLessThan(0.8 * (segments / 14));
  });

  it('is released when idle', () => {
    const sender = new Sender();
    sender.send(5_000);
    for (const link of sender.links) sender.drain(link, 5);
    sender.cutter.rest();
    sender.send(5_000);
    expect(sender.buffers.size).toBe(2);
  });
});
