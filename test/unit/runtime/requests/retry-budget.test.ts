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

  it('forgets repeated pauses', async () => {
    const { network, victim, pause, openRequests } = await startReplicas();
    pause(victim, 500);
    pause(victim, 500);
    network.advance(25_000);
    const { repeats } = openRequests();
    victim.kill();
    network.advanceUntil(() => repeats() > 0, 2_000);
    expect(repeats()).toBe(OPEN);
  });

  it.each([
    { pauses: [1_000], paused: 'victim', expected: OPEN },
    { pauses: [1_000], paused: 'survivor', expected: OPEN },
    { pauses: [1_000, 1_000], paused: 'survivor', expected: SAVED },
    { pauses: [2_800], paused: 'survivor', expected: SAVED },
  ])('holds nothing back a few seconds after one short pause: %j', async ({ pauses, paused, expected }) => {
    const lab = await startReplicas();
    for (const ms of pauses) lab.pause(lab[paused], ms);
    lab.network.advance(3_500);
    const { repeats } = lab.openRequests();
    lab.victim.kill();
    lab.network.advance(1_000);
    expect(repeats()).toBe(expected);
  });

  it.each([
    { patterns: 2, expected: 2 * SAVED },
    { patterns: 60, expected: SAVED },
  ])('is one for each route, but opens only a few at once: %j', async ({ patterns, expected }) => {
    const { network, caller, servers, victim, pause, send } = await startReplicas();
    const names = Array.from({ length: patterns }, (_, i) => `report.${i}`);
    for (const { node } of servers) for (const name of names) node.serve(name, () => {});
    network.advance(3_000);
    pause(victim, 1_000);
    for (let i = 0; i < 2 * OPEN; i++) send({ idempotent: true }, { name: names[Math.floor((i * patterns) / 60)] });
    network.advance(20);
    const before = caller.node.metrics().requestsRerouted;
    victim.kill();
    network.advance(2_000);
    expect(caller.node.metrics().requestsRerouted - before).toBe(expected);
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
