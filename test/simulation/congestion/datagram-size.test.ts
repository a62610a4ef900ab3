import { describe, expect, it } from 'vitest';
import { NETWORK_DATAGRAM_BYTES } from '../../../lib/engine/base/limits.js';
import { BLACK_HOLE_PAUSE_MS } from '../../../lib/engine/peers/datagram-size.js';
import type { PathModel } from '../../../lib/testing/path-model.js';
import { VirtualCluster, type VirtualNode } from '../../support/engine/virtual-cluster.js';

const LATENCY_MS = 5;
const MESSAGE_BYTES = 100;

/** All ways drop what is larger than this without a word. */
class NarrowPaths implements PathModel {
  mtu = Infinity;
  /** Sizes of what was sent. */
  readonly sent: number[] = [];

  arrival(_from: number, _to: number, bytes: number, now: number): number {
    this.sent.push(bytes);
    return bytes > this.mtu ? Infinity : now + LATENCY_MS;
  }

  received(_host: number, _bytes: number, now: number): number {
    return now;
  }
}

function pair(maxDatagramBytes: number, mtu: number) {
  const paths = new NarrowPaths();
  paths.mtu = mtu;
  const cluster = new VirtualCluster({ paths, checkEvery: 50, engine: { maxDatagramBytes } });
  const [origin, other] = [cluster.add(), cluster.add()];
  cluster.join();
  return { paths, cluster, origin, other };
}

/** Many small messages, so that datagrams fill up. Returns how many. */
function burstsFor(cluster: VirtualCluster, origin: VirtualNode, ms: number): number {
  let messages = 0;
  for (let at = 0; at < ms; at += 100, cluster.advance(100)) {
    for (let i = 0; i < 60; i++, messages++) expect(origin.broadcast(new Uint8Array(MESSAGE_BYTES))).toBe('accepted');
  }
  return messages;
}

/** Datagrams that three seconds of it take where they may have so many bytes. */
function datagramsWith(most: number): number {
  const { cluster, origin, paths } = pair(most, Infinity);
  burstsFor(cluster, origin, 500);
  const before = paths.sent.length;
  burstsFor(cluster, origin, 3_000);
  return paths.sent.length - before;
}

const sizeTo = (origin: VirtualNode, other: VirtualNode) => origin.engine.peer(other.id)!.datagramSize.bytes;

describe('a node that may send larger datagrams', () => {
  it.each([
    [1_452, 1_472, 1_452],
    [1_452, 1_372, 1_352],
    [1_452, 1_200, 1_200],
    [8_900, 8_972, 8_900],
    [8_900, 1_472, 1_452],
  ])('of up to %d bytes, on a path that drops all above %d, settles on %d', (most, mtu, expected) => {
    const { cluster, origin, other, paths } = pair(most, mtu);
    const messages = burstsFor(cluster, origin, 15_000);
    cluster.advance(5_000);
    expect(sizeTo(origin, other)).toBe(expected);
    expect(Math.max(...paths.sent)).toBeLessThanOrEqual(most);
    expect(other.arrivals.length).toBe(messages);
    expect(other.engine.metrics()['drop.segment_lost']).toBe(0);
  });

  it('does not count lost probes as loss on the link', () => {
    const { cluster, origin, other } = pair(8_900, 1_472);
    burstsFor(cluster, origin, 5_000);
    expect(origin.engine.metrics().sizeProbesLost).toBe(1);
    expect(origin.engine.peer(other.id)!.flow.path.datagramsLost).toBe(0);
  });

  it('sends small messages in fewer datagrams', () => {
    const [usual, jumbo] = [1_200, 8_900].map(datagramsWith);
    expect(jumbo).toBeLessThan(0.5 * usual!);
  });

  it('falls back to the safe size when the path narrows, and loses no message', () => {
    const { cluster, origin, other, paths } = pair(8_900, 9_000);
    let messages = burstsFor(cluster, origin, 1_000);
    expect(sizeTo(origin, other)).toBe(8_900);
    paths.mtu = 1_372;
    messages += burstsFor(cluster, origin, 3_000);
    expect(sizeTo(origin, other)).toBe(NETWORK_DATAGRAM_BYTES);
    expect(origin.engine.metrics().blackHoles).toBe(1);
    cluster.advance(5_000);
    expect(other.arrivals.length).toBe(messages);
    // After a while it looks for what the path takes now.
    cluster.advance(BLACK_HOLE_PAUSE_MS);
    burstsFor(cluster, origin, 8_000);
    expect(sizeTo(origin, other)).toBe(1_352);
  });

  it('sends no size probe under light traffic', () => {
    const { cluster, origin, paths } = pair(8_900, 1_500);
    for (let i = 0; i < 20; i++, cluster.advance(1_000)) origin.broadcast(new Uint8Array(MESSAGE_BYTES));
    expect(Math.max(...paths.sent)).toBeLessThanOrEqual(NETWORK_DATAGRAM_BYTES);
    expect(origin.engine.metrics().sizeProbes).toBe(0);
  });
});

describe('a node with the defaults', () => {
  it('sends no datagram above the safe size', () => {
    const { cluster, origin, other, paths } = pair(NETWORK_DATAGRAM_BYTES, 1_200);
    const messages = burstsFor(cluster, origin, 1_000);
    cluster.advance(2_000);
    expect(Math.max(...paths.sent)).toBeLessThanOrEqual(NETWORK_DATAGRAM_BYTES);
    expect(other.arrivals.length).toBe(messages);
  });
});
