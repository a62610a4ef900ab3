import { describe, expect, it } from 'vitest';
import { startLab, tally } from '../../support/nodes/request-lab.js';

const LATENCIES = {
  constant: () => 20,
  jittery: unit => 10 + 20 * unit,
  exponential: unit => -50 * Math.log(1 - unit),
};

async function lab(latency: keyof typeof LATENCIES, ...args: Parameters<typeof startLab>) {
  const started = await startLab(...args);
  for (const each of started.all) each.handlerMs = () => LATENCIES[latency](started.random());
  return started;
}

const fail = request => request.fail(new Error('no database'));

describe('equal servers', () => {
  it.each([
    ['constant', 1],
    ['constant', 40],
    ['exponential', 1],
    ['exponential', 40],
  ] as const)('get equal shares, the caller included (%s latency, %i at a time)', async (latency, concurrency) => {
    const { closedLoop } = await lab(latency, 3, { serves: true });
    const shares = closedLoop(concurrency, 2_000);
    expect(Math.min(...shares)).toBeGreaterThan(0.2);
    expect(Math.max(...shares)).toBeLessThan(0.3);
  });

  it('get equal shares of instant requests, which the caller answers without the network', async () => {
    const { closedLoop } = await startLab(3, { serves: true });
    expect(closedLoop(1, 200)).toEqual([0.25, 0.25, 0.25, 0.25]);
  });

  it('get equal shares when they outnumber the candidates of one choice', async () => {
    const { closedLoop } = await lab('jittery', 10);
    expect(Math.min(...closedLoop(5, 500).slice(1))).toBeGreaterThan(0.08);
  });
});

describe('the zone of the caller', () => {
  const zones = [{ zone: 'a' }, { zone: 'b' }, { zone: 'c' }];

  it.each([
    ['constant', 1, 300],
    ['jittery', 50, 1_000],
    ['exponential', 1, 500],
    ['exponential', 10, 1_000],
    ['exponential', 400, 3_000],
  ] as const)(
    'keeps its requests while it keeps up (%s latency, %i at a time)',
    async (latency, concurrency, count) => {
      const { closedLoop } = await lab(latency, zones, { zone: 'a' });
      closedLoop(concurrency, 2 * concurrency);
      expect(closedLoop(concurrency, count)[1]).toBeGreaterThan(0.95);
    },
  );

  it('spills excess requests to other zones, stays well used, and regains them afterwards', async () => {
    const { network, servers, openLoop } = await startLab(zones, { zone: 'a' });
    // Each server does one job of 20 ms at a time.
    for (const server of servers) {
      let freeAt = 0;
      server.handlerMs = () => (freeAt = Math.max(freeAt, network.now()) + 20) - network.now();
    }
    const { calls, shares } = openLoop(100, 10_000, { timeoutMs: 2_000 });
    // A half is all that it can do.
    expect(shares[1]).toBeGreaterThan(0.45);
    openLoop(20, 1_000);
    expect(tally(calls)).toEqual({ ok: 1_000 });
    expect(openLoop(40, 2_000).shares[1]).toBe(1);
  });

  it.each(['stuck', 'slow', 'failing'])('loses its requests while it is %s, and regains them', async fault => {
    const { network, servers, openLoop } = await lab('jittery', zones, { zone: 'a' });
    const [own] = servers;
    const { handle, handlerMs } = own;
    openLoop(50, 1_000);
    if (fault === 'slow') own.handlerMs = () => 1_000;
    else own.handle = fault === 'failing' ? fail : () => {};
    expect(openLoop(50, 8_000, { timeoutMs: 2_000 }).shares[1]).toBeLessThan(0.08);
    Object.assign(own, { handle, handlerMs });
    network.advance(10_000);
    openLoop(5, 30_000);
    expect(openLoop(50, 2_000).shares[1]).toBe(1);
  });
});

describe('a bad server', () => {
  it.each([1, 4, 100])('attracts no extra requests by failing quickly (%i at a time)', async concurrency => {
    const { servers, closedLoop } = await lab('jittery', 4);
    servers[0].handle = fail;
    // The first requests leave before any error is known.
    closedLoop(concurrency, concurrency);
    expect(closedLoop(concurrency, 1_000)[1]).toBeLessThan(0.05);
  });

  it.each(['stuck', 'slow', 'failing'])('gets few requests while %s, and its share afterwards', async fault => {
    const { servers, openLoop } = await lab('jittery', 4);
    const [bad] = servers;
    const { handle, handlerMs } = bad;
    openLoop(50, 1_000);
    if (fault === 'slow') bad.handlerMs = () => 1_000;
    else bad.handle = fault === 'failing' ? fail : () => {};
    expect(openLoop(50, 8_000, { timeoutMs: 2_000 }).shares[1]).toBeLessThan(0.25 / 4);
    Object.assign(bad, { handle, handlerMs });
    openLoop(5, 40_000);
    expect(openLoop(50, 4_000).shares[1]).toBeGreaterThan(0.2);
  });
});
