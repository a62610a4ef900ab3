import { describe, expect, it } from 'vitest';
import { ORIGIN_IDLE_MS } from '../../../lib/engine/broadcast/stream/origin-stream.js';
import { ForwardingMode, Frame } from '../../../lib/engine/wire/frame.js';
import { MAX_MARKER_SPAN } from '../../../lib/engine/wire/segment-frame.js';
import type { VirtualNode } from '../../support/engine/virtual-cluster.js';
import { pack, sendRaw, startPair } from '../../support/engine/insider.js';

const bytesOf = (id: string) => Uint8Array.from(Buffer.from(id, 'hex'));
const origin = (number: number) =>
  new Uint8Array(16)
    .fill(0xee)
    .fill(number >> 8, 8, 9)
    .fill(number & 255, 9, 10);
const segment = (id: Uint8Array, sequence: number, boot = 7) =>
  pack([Frame.segment, 1, id, boot, sequence, 0, 1, new Uint8Array(1)]);
const join = (...frames: Uint8Array[]) => Uint8Array.from(Buffer.concat(frames));

/** Processor time that a datagram takes, ms; the least of five. */
function costOf(from: VirtualNode, to: VirtualNode, plaintext: () => Uint8Array): number {
  let least = Infinity;
  for (let i = 0; i < 5; i++) {
    const datagram = plaintext();
    const before = process.cpuUsage();
    sendRaw(from, to, datagram);
    const { user, system } = process.cpuUsage(before);
    least = Math.min(least, (user + system) / 1_000);
  }
  return least;
}

describe('a crafted datagram from a member', () => {
  it.each([
    ['a sequence', 0, 2 ** 53 - 1],
    ['a life', 1, 1],
  ])('that forges %s of another origin mutes that origin only temporarily', (_, later, sequence) => {
    const { cluster, first, second } = startPair();
    const third = cluster.add({ seeds: [first.endpoint] });
    cluster.advance(10_000);
    sendRaw(first, second, segment(bytesOf(third.id), sequence, third.record.incarnation + later));
    third.broadcast(Uint8Array.of(1));
    cluster.advance(ORIGIN_IDLE_MS + 20_000);
    third.broadcast(Uint8Array.of(2));
    // The first message was muted, and the second waits until that is reported.
    cluster.advance(15_000);
    expect(second.arrivals.at(-1)!.payload[0]).toBe(2);
  });

  it.each([
    ['no span', 1, 0],
    ['too long a span', 1, MAX_MARKER_SPAN + 1],
    ['the largest safe sequence', 2 ** 53 - 1, 1],
  ])('with a marker of %s is malformed', (_, sequence, span) => {
    const { first, second } = startPair();
    sendRaw(first, second, pack([Frame.marker, 1, origin(1), 7, sequence, span, ['elsewhere']]));
    expect(second.engine.metrics()['drop.malformed']).toBe(1);
  });

  it('with many forwarding requests is processed quickly while the send queue is full', () => {
    const { first, second, cluster } = startPair();
    const [full, other] = [origin(1), origin(2)];
    sendRaw(first, second, segment(other, 1));
    for (let i = 1; i <= 30_000; i += 30) {
      sendRaw(first, second, join(...Array.from({ length: 30 }, (_, j) => segment(full, i + j))));
      cluster.advance(1);
    }
    cluster.network.block(second.endpoint, first.endpoint);
    sendRaw(first, second, pack([Frame.forwardingMode, full, 7, ForwardingMode.eager, 1]));
    expect(second.engine.metrics().outboxBytes).toBeGreaterThan(300_000);
    const wishes = Array.from({ length: 40 }, (_, i) =>
      pack([Frame.forwardingMode, other, 7, i % 2 ? ForwardingMode.lazy : ForwardingMode.eager, 0]),
    );
    expect(costOf(first, second, () => join(...wishes))).toBeLessThan(20);
  });

  it('with sequence numbers that are far apart is processed quickly', () => {
    const { first, second } = startPair();
    let sequence = 1;
    const next = () => segment(origin(1), (sequence += 65_000));
    expect(costOf(first, second, () => join(...Array.from({ length: 30 }, next)))).toBeLessThan(10);
  });

  it('with 90 path challenges and a spoofed source gets one response', () => {
    const { cluster, first, second } = startPair();
    const victim = { address: '10.66.6.6', port: 53 };
    let bytes = 0;
    cluster.network.onDatagram = (_from, to, datagram) => {
      if (to.address === victim.address) bytes += datagram.length;
    };
    const challenge = pack([Frame.pathChallenge, new Uint8Array(8)]);
    sendRaw(first, second, join(...Array.from({ length: 90 }, () => challenge)), victim);
    cluster.advance(100);
    expect(bytes).toBeLessThan(100);
  });
});
