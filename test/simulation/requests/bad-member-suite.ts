import { expect, it } from 'vitest';
import { runRandomFaults } from './random-faults.js';

export function testBadMember(seeds: number[]) {
  it.each(seeds)('one bad server of four runs no request twice, hangs none and slows few, seed %i', async seed => {
    const { calls, rounds, violations, nodes } = await runRandomFaults(seed);
    expect(calls.length).toBeGreaterThan(1_000);
    expect(violations).toEqual([]);
    expect(rounds.filter(({ throughput }) => throughput < 0.7)).toEqual([]);
    const avoidable = rounds.flatMap(({ fault, failed }) =>
      failed.filter(call => !mayFail(fault, call)).map(call => ({ fault, ...call })),
    );
    expect(avoidable).toEqual([]);
    for (const node of nodes) expect(node.metrics()).toMatchObject({ requestsPending: 0, requestsRunning: 0 });
  });
}

function mayFail(fault, { idempotent }) {
  return ['stuck', 'failing'].includes(fault) || (!idempotent && ['kill', 'restart', 'firewall'].includes(fault));
}
