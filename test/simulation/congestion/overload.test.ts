import { beforeEach, describe, expect, it } from 'vitest';
import { OVERLOAD_MS } from '../../../lib/engine/context/overload.js';
import { VirtualCluster, type VirtualNode } from '../../support/engine/virtual-cluster.js';

const NODES = 4;
const MESSAGE_BYTES = 1_000;
/** A thousand messages a second are all that the slow one can handle. */
const HANDLING_MS = 1;

let cluster: VirtualCluster;
let slow: VirtualNode;
let others: VirtualNode[];

/** Nodes on one machine: the network holds nothing back, so that only the receivers set the pace. */
beforeEach(() => {
  cluster = new VirtualCluster({ checkEvery: 100, conditions: { latencyMs: 0.05 } });
  for (let i = 0; i < NODES; i++) cluster.add({ endpoint: { address: '127.0.0.1', port: 7_000 + i } });
  cluster.join();
  [slow, ...others] = cluster.nodes as [VirtualNode, ...VirtualNode[]];
});

/**
 * All others broadcast whenever their link to the slow one has room, for a while. Returns how many messages were accepted, and how long the slow one
 * took to answer when it was asked what had arrived, ms.
 */
function offerFor(ms: number): { accepted: number; answersMs: number[] } {
  let accepted = 0;
  const answersMs: number[] = [];
  const payload = new Uint8Array(MESSAGE_BYTES);
  for (const until = cluster.network.now() + ms; cluster.network.now() < until; cluster.advance(1)) {
    for (const node of others) {
      const { outbox, flow } = node.engine.peer(slow.id)!;
      for (let i = 0; i < 20 && outbox.bytes < 65_536 && node.broadcast(payload) === 'accepted'; i++) accepted++;
      const { path } = flow;
      if (path.reportedAt > cluster.network.now() - 1) answersMs.push(path.reportedAt - path.reportedSentAt);
    }
  }
  return { accepted, answersMs: answersMs.sort((a, b) => a - b) };
}

const windowRatio = () => slow.engine.metrics().receiveWindowShare;

describe('a node whose handlers are slow', () => {
  it('receives data more slowly, so that heartbeats and control frames do not wait behind it', () => {
    slow.handlingMs = HANDLING_MS;
    offerFor(1_000);
    const { answersMs } = offerFor(1_000);
    expect(windowRatio()).toBeLessThan(0.5);
    expect(answersMs[Math.floor(0.9 * answersMs.length)]).toBeLessThan(1.5 * OVERLOAD_MS);
    // What its socket holds at most would take it several times as long.
    expect(answersMs.length).toBeGreaterThan(20);
  });

  it('slows its senders to its own rate, and loses nothing', () => {
    slow.handlingMs = HANDLING_MS;
    // Until the queues to it are full.
    const first = offerFor(4_000);
    const { accepted } = offerFor(2_000);
    expect(accepted).toBeGreaterThan(1_600 / HANDLING_MS);
    expect(accepted).toBeLessThan(2_400 / HANDLING_MS);
    cluster.advance(10_000);
    for (const node of cluster.nodes) expect(node.engine.metrics()['drop.segment_lost']).toBe(0);
    expect(slow.arrivals.length).toBe(first.accepted + accepted);
    expect(new Set(slow.arrivals.map(({ origin, sequence }) => `${origin.id} ${sequence}`)).size).toBe(
      slow.arrivals.length,
    );
  });

  it('regains its former rate soon after it recovers', () => {
    slow.handlingMs = HANDLING_MS;
    offerFor(1_000);
    slow.handlingMs = 0;
    offerFor(50);
    cluster.advance(3_000);
    expect(windowRatio()).toBe(1);
    const before = slow.arrivals.length;
    const { accepted } = offerFor(20);
    cluster.advance(500);
    expect(slow.arrivals.length - before).toBe(accepted);
  });
});
