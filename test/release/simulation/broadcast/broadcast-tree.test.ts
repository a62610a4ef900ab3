import { describe, expect, it } from 'vitest';
import { startCluster } from '../../../support/engine/virtual-cluster.js';
import type { SimulationOptions } from '../../../programs/simulator/options.js';
import { isSound } from '../../../programs/simulator/result.js';
import { runSimulation } from '../../../programs/simulator/simulation.js';

/**
 * Virtual time: the figures are exact for a seed. The bounds leave about a tenth, since a change of any constant moves
 * them a little. The cipher is replaced, as it changes no figure but the wall time.
 */
const WORLD: Partial<SimulationOptions> = { nodes: 120, zones: 16, strategy: 'nearest', cipher: 'null', seed: 1 };

const run = (options: Partial<SimulationOptions>) => runSimulation({ ...WORLD, ...options });

describe('a busy origin', () => {
  it.each([
    { loss: 0, p50: 1.1, p99: 1.15, copies: 1.4 },
    { loss: 0.02, p50: 1.12, p99: 1.2, copies: 1.6 },
    // One of the 100 messages can set p99, so it varies with the seed, from 1.06 to 1.61.
    { loss: 0.1, p50: 1.15, p99: 1.7, copies: 2 },
  ])('is heard nearly as soon as light allows, at few copies: loss $loss', ({ loss, p50, p99, copies }) => {
    const result = run({ loss, messages: 100, warmUp: 200 });
    expect(isSound(result)).toBe(true);
    expect(result.delivered).toBe(1);
    expect(result.stretch.p50).toBeLessThanOrEqual(p50);
    expect(result.stretch.p99).toBeLessThanOrEqual(p99);
    expect(result.copiesPerNode).toBeLessThanOrEqual(copies);
  });

  it('is heard by all within thrice the time even when nearly every third datagram is lost', () => {
    const result = run({ loss: 0.3, messages: 80, warmUp: 100, unordered: true });
    expect(isSound(result)).toBe(true);
    expect(result.delivered).toBe(1);
    expect(result.stretch.p99).toBeLessThanOrEqual(3);
    expect(result.copiesPerNode).toBeLessThanOrEqual(2.3);
  });
});

describe('quiet origins', () => {
  it.each([
    // Only eight of the 800 deliveries lie above p99, so it varies with the seed, from 0.92 to 1.18.
    { loss: 0, p50: 1.1, p99: 1.2 },
    // Over seeds 1 to 8, p50 varies from 1.12 to 1.28, and p99 from 1.11 to 1.38.
    { loss: 0.3, p50: 1.3, p99: 1.4 },
  ])('are heard on the quickest of all paths: loss $loss', ({ loss, p50, p99 }) => {
    const result = run({ scenario: 'quiet', nodes: 100, loss, messages: 8 });
    expect(isSound(result)).toBe(true);
    expect(result.delivered).toBe(1);
    expect(result.stretch.p50).toBeLessThanOrEqual(p50);
    expect(result.stretch.p99).toBeLessThanOrEqual(p99);
  });
});

describe('many busy origins', () => {
  it('cost few copies each, and are heard as soon', () => {
    const origins = 20;
    const result = run({ scenario: 'many-origins', nodes: 70, origins, warmUp: 50 * origins, messages: 6 * origins });
    expect(isSound(result)).toBe(true);
    expect(result.delivered).toBe(1);
    expect(result.copiesPerNode).toBeLessThanOrEqual(1.7);
    expect(result.stretch.p50).toBeLessThanOrEqual(1.1);
    expect(result.stretch.p99).toBeLessThanOrEqual(1.2);
  });
});

describe('messages of 64 KiB', () => {
  it('cross the network once to each node', () => {
    const result = run({ scenario: 'large' });
    expect(isSound(result)).toBe(true);
    expect(result.delivered).toBe(1);
    expect(result.overheadPerMessageByte).toBeLessThanOrEqual(1.15);
    expect(result.copiesPerNode).toBeLessThanOrEqual(1.05);
  });

  it('are complete everywhere when every tenth datagram is lost', () => {
    const result = run({ scenario: 'large', loss: 0.1 });
    expect(isSound(result)).toBe(true);
    expect(result.delivered).toBe(1);
    expect(result.overheadPerMessageByte).toBeLessThanOrEqual(1.45);
    expect(result.latencyMs.p99).toBeLessThanOrEqual(1_000);
    // The slowest delivery crosses links that lose a datagram in slow start: 520 to 1,420 ms over seeds 1 to 20.
    expect(result.latencyMs.max).toBeLessThanOrEqual(1_550);
  });
});

describe('the death of every second node', () => {
  it('leaves the next broadcast to nearly all who are left and have a path, and soon all', () => {
    const { kill, ...result } = run({ scenario: 'kill', killShare: 0.5, messages: 5 });
    expect(isSound(result)).toBe(true);
    expect(kill!.broadcasts[0]!.withinTwoSeconds).toBeGreaterThanOrEqual(0.99);
    expect(kill!.broadcasts.at(-1)).toMatchObject({ withinTwoSeconds: 1, finally: 1 });
  });
});

describe('the death of four nodes in five', () => {
  it('leaves paths that lead from subscribers to feeds, and the first broadcast takes them', () => {
    const { kill } = run({ scenario: 'kill', nodes: 400, killShare: 0.8, messages: 1 });
    expect(kill!.broadcasts[0]!.reachable).toBeGreaterThan(40);
    expect(kill!.broadcasts[0]!.withinTwoSeconds).toBeGreaterThanOrEqual(0.95);
  });
});

describe('a busy stream whose feeds die', () => {
  it('stalls for some of its intervals, not until the dead are known to be dead', () => {
    const cluster = startCluster(60, { seed: 4, conditions: { latencyMs: 20 }, checkEvery: 0 });
    const [origin, ...others] = cluster.nodes;
    const sentAt: number[] = [];
    const send = (count: number) => {
      for (let i = 0; i < count; i++) {
        sentAt.push(cluster.network.now());
        origin!.broadcast(Uint8Array.of(sentAt.length & 255, sentAt.length >> 8));
        cluster.advance(50);
      }
    };
    send(200);
    for (const node of others.filter((_, i) => i % 2 === 0)) node.kill();
    send(100);
    cluster.advance(2_000);
    const lateness = others
      .filter(node => node.isRunning)
      .flatMap(node => node.arrivals)
      .map(({ payload, at }) => at - sentAt[payload[0]! + 256 * payload[1]! - 1]!);
    expect(lateness).toHaveLength(29 * 300);
    expect(Math.max(...lateness)).toBeLessThan(1_500);
  });
});
