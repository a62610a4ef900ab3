import { describe, expect, it } from 'vitest';
import { Frame } from '../../../lib/engine/wire/frame.js';
import { startCluster, VirtualCluster } from '../../support/engine/virtual-cluster.js';
import { pack, sendRaw, startPair } from '../../support/engine/insider.js';

const ORIGIN = new Uint8Array(16).fill(9);
const segment = (sequence: number) => pack([Frame.segment, 1, ORIGIN, 5, sequence, 0, 1, new Uint8Array(3)]);

describe('what was missed of a member', () => {
  it('is counted though it speaks seldom and is no link', () => {
    const cluster = startCluster(12, {
      seed: 5,
      conditions: { latencyMs: 5 },
      checkEvery: 0,
      engine: { subscriptions: 2 },
    });
    cluster.advance(20_000);
    const origin = cluster.nodes[3]!;
    const far = cluster.nodes.find(({ id }) => id !== origin.id && !origin.engine.links.some(link => link.id === id))!;
    origin.broadcast(new Uint8Array(1));
    cluster.advance(60_000);
    const cut = ({ address }: { address: string }) => address === far.endpoint.address;
    cluster.network.conditions = (from, to) => ({ latencyMs: 5, loss: cut(from) || cut(to) ? 1 : 0 });
    cluster.advance(2_000);
    origin.broadcast(new Uint8Array(1));
    cluster.advance(38_000);
    cluster.network.conditions = () => ({ latencyMs: 5 });
    cluster.advance(12 * 60_000);
    expect(far.engine.links.some(({ id }) => id === origin.id)).toBe(false);
    origin.broadcast(new Uint8Array(1));
    cluster.advance(90_000);
    expect(far.arrivals).toHaveLength(2);
    expect(far.engine.metrics()['drop.segment_lost']).toBe(1);
  });

  it('is asked for though it was its first event, and the news of where its stream stands was lost as well', () => {
    let missed = 0;
    for (let seed = 1; seed <= 100; seed++) {
      const cluster = new VirtualCluster({ seed, checkEvery: 0, conditions: { loss: 0.3 } });
      const [origin, other] = [cluster.add(), cluster.add()];
      cluster.join();
      cluster.advance(20_000);
      for (let i = 0; i < 3; i++) {
        origin.broadcast(new Uint8Array(10));
        cluster.advance(10);
      }
      cluster.advance(30_000);
      missed += 3 - other.arrivals.length;
    }
    expect(missed).toBe(0);
  });
});

describe('a gap', () => {
  it('is watched after a copy came from before the stream began here', () => {
    const { cluster, first, second } = startPair({ checkEvery: 100 });
    for (let sequence = 5_000; sequence < 7_500; sequence++) {
      if (sequence !== 7_490) sendRaw(first, second, segment(sequence));
      cluster.advance(5);
    }
    expect(second.engine.metrics().streamsWithGaps).toBe(1);
    sendRaw(first, second, segment(4_990));
    expect(second.engine.metrics()['drop.old_segment']).toBe(1);
    expect(second.engine.metrics().streamsWithGaps).toBe(1);
    cluster.advance(60_000);
    expect(second.engine.metrics()['drop.segment_lost']).toBe(1);
  });
});
