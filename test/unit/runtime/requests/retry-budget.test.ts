import { describe, expect, it } from 'vitest';
import { startLab, tally } from '../../../support/nodes/request-lab.js';

const OPEN = 30;
const SAVED = 10;

/** Two replicas, whose handlers reply only while `isHolding` is false. */
async function startReplicas() {
  const lab = await startLab(2);
  const { network, caller, servers, send } = lab;
  const [victim, survivor] = servers;

  /** The caller notices the silence through one request, which cannot be repeated. */
  function pause(server, ms) {
    server.freeze(ms);
    send({ member: server.node.id });
    network.advance(ms + 300);
  }

  /** Leaves `OPEN` idempotent requests open at each replica. Returns a function that counts the repeats since then. */
  function openRequests() {
    for (const server of servers) server.handlerMs = () => 25_000;
    const runs = victim.runs;
    const calls = Array.from({ length: 2 * OPEN }, () => send({ idempotent: true, timeoutMs: 60_000 }));
    network.advance(20);
    expect(victim.runs - runs).toBe(OPEN);
    const before = caller.node.metrics().requestsRerouted;
    return { calls, repeats: () => caller.node.metrics().requestsRerouted - before };
  }

  return { ...lab, victim, survivor, pause, openRequests };
}

describe('the retry budget', () => {
  it('lets all requests of a crashed replica move at once', async () => {
    const { network, victim, openRequests } = await startReplicas();
    const { repeats } = openRequests();
    victim.kill();
    network.advance(600);
    expect(repeats()).toBe(OPEN);
  });

  it.each(['victim', 'survivor'])(
    'holds most repeats back after the %s has paused, until the silence is far longer than that pause',
    async paused => {
      const lab = await startReplicas();
      lab.pause(lab[paused], 500);
      const { calls, repeats } = lab.openRequests();
      lab.victim.kill();
      lab.network.advance(2_000);
      expect(repeats()).toBe(SAVED);
      lab.network.advance(4_000);
      expect(repeats()).toBe(OPEN);
      lab.network.advance(30_000);
      expect(tally(calls)).toEqual({ ok: 2 * OPEN });
    },
  );

  it('forgets a pause', async () => {
    const { network, victim, pause, openRequests } = await startReplicas();
    pause(victim, 500);
    network.advance(25_000);
    const { repeats } = openRequests();
    victim.kill();
    network.advanceUntil(() => repeats() > 0, 2_000);
    expect(repeats()).toBe(OPEN);
  });

  it('holds nothing back once the port is reported closed', async () => {
    const { network, caller, victim, pause, openRequests } = await startReplicas();
    pause(victim, 500);
    const { repeats } = openRequests();
    victim.kill();
    network.advanceUntil(() => repeats() > 0, 2_000);
    expect(repeats()).toBe(SAVED);
    caller.reportClosedPort(victim.endpoint);
    network.advance(250);
    expect(repeats()).toBe(OPEN);
  });

  it.each([
    { idempotent: true, earned: 2 },
    { idempotent: false, earned: 0 },
  ])('earns a repeat with 50 idempotent requests: %j', async ({ idempotent, earned }) => {
    const { network, victim, pause, openRequests, openLoop } = await startReplicas();
    pause(victim, 1_000);
    const { repeats } = openRequests();
    victim.kill();
    network.advance(1_000);
    openLoop(110, 1_000, { idempotent });
    network.advance(250);
    expect(repeats()).toBe(SAVED + earned);
  });
});
