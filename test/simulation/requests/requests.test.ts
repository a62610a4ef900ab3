import { describe, expect, it } from 'vitest';
import { bytes, record, NodeCluster, text } from '../../support/nodes/node-cluster.js';

const echo = node => node.serve('echo', ({ payload }) => payload);
const idsOf = nodes => nodes.map(({ id }) => id).sort();

async function pair(handler, callerOptions = {}, serverOptions = {}) {
  const cluster = new NodeCluster();
  const served = [];
  const [caller, server] = await cluster.add([callerOptions, serverOptions]);
  server.serve('job', request => (served.push(request), handler(request)));
  cluster.network.advance(100);
  const ask = (options = {}, payload = bytes()) => cluster.outcome(caller.request('job', payload, options));
  return { cluster, network: cluster.network, caller, server, served, ask };
}

describe('a request', () => {
  it('takes one round trip, and one datagram each way', async () => {
    const { network, ask } = await pair(({ payload }) => payload);
    const [start, sent] = [network.now(), network.counts.sent];
    for (let i = 0; i < 100; i++) expect(text((await ask({}, bytes(i))).payload)).toBe(`${i}`);
    expect(network.now() - start).toBeCloseTo(200);
    // The rest are heartbeats and congestion reports.
    expect(network.counts.sent - sent).toBeLessThan(240);
  });

  it('waits for the start and the join', async () => {
    const cluster = new NodeCluster();
    const servers = await cluster.add(12, echo);
    const late = cluster.create();
    void late.start();
    const payload = bytes('early');
    const calls = Promise.all([late.request('echo', payload), late.requestAll('echo', payload)]);
    payload.fill(0);
    const [one, all] = await cluster.outcome(calls);
    expect(text(one.payload)).toBe('early');
    expect(idsOf(all.map(({ member }) => member))).toEqual(idsOf(servers));
  });

  it('reaches a node that is alone, and says so when the join never happens', async () => {
    const cluster = new NodeCluster();
    const [node] = await cluster.add([{ peers: ['10.9.9.9:6969'] }], echo);
    expect((await cluster.outcome(node.request('echo', bytes()))).member.id).toBe(node.id);
    expect(await cluster.outcome(node.requestAll('echo', bytes()))).toHaveLength(1);
    expect((await cluster.outcome(node.request('other', bytes()))).message).toMatch(/not joined/);
  });

  it('is balanced within the own zone, and can be narrowed', async () => {
    const cluster = new NodeCluster();
    const [a, b, c, d] = await cluster.add([{}, {}, { zone: 'far' }, { zone: 'far', tags: 'gpu=yes' }], echo);
    const targets = async options => {
      const replies = Promise.all([1, 2, 3, 4].map(i => a.request('echo', bytes(i), options)));
      return idsOf((await cluster.outcome(replies)).map(({ member }) => member));
    };
    expect(await targets({})).toEqual(idsOf([a, a, b, b]));
    expect(await targets({ zones: ['far'] })).toEqual(idsOf([c, c, d, d]));
    expect(await targets({ tags: { gpu: 'yes' } })).toEqual(idsOf([d, d, d, d]));
    expect(await targets({ member: c.id })).toEqual(idsOf([c, c, c, c]));
    await cluster.outcome(a.drain());
    cluster.isolate(b);
    expect(cluster.network.advanceUntil(() => a.members().some(({ state }) => state === 'suspect'), 9_000)).toBe(true);
    expect(await targets({})).toEqual(idsOf([c, c, d, d]));
  });

  it('prefers an exact name to a pattern, and keeps namespaces apart', async () => {
    const { cluster, caller, server, ask } = await pair(() => bytes('exact'));
    const remove = server.serve('>', ({ name }) => bytes(name), { wildcards: true });
    expect(text((await cluster.outcome(caller.request('a.b', bytes()))).payload)).toBe('a.b');
    expect(text((await ask()).payload)).toBe('exact');
    expect((await ask({ namespace: 'library' })).name).toBe('GwyhNoHandlerError');
    remove();
    expect((await cluster.outcome(caller.request('a.b', bytes()))).name).toBe('GwyhNoHandlerError');
    expect(() => server.serve('job', () => {})).toThrow(/already serves/);
  });

  it.each([
    ['GwyhRemoteError', () => Promise.reject(new Error('broken')), {}],
    ['GwyhRemoteError', () => 'not bytes', {}],
    ['GwyhMessageTooLargeError', () => new Uint8Array(2 ** 20 + 1), {}],
    ['GwyhTimeoutError', () => {}, { timeoutMs: 500 }],
    ['GwyhNoHandlerError', () => {}, { tags: { no: 'such' } }],
    ['GwyhNoHandlerError', () => {}, { zones: ['none'], timeoutMs: 10 }],
    ['GwyhMemberLostError', () => {}, { member: '0'.repeat(32) }],
    ['GwyhOptionsError', () => {}, { member: 'web-1' }],
    ['GwyhOptionsError', () => {}, { timeoutMs: NaN }],
    ['AbortError', () => {}, { signal: AbortSignal.abort() }],
  ])('fails with %s and leaves nothing behind (%#)', async (name, handler, options) => {
    const { network, caller, server, ask } = await pair(handler);
    expect((await ask(options)).name).toBe(name);
    network.advance(100);
    for (const node of [caller, server]) {
      expect(node.metrics()).toMatchObject({ requestsPending: 0, requestsRunning: 0, unicastQueueBytes: 0 });
    }
  });

  it.each([2_000, 500_000])('of %i bytes fails alone where either side has a lower limit', async size => {
    const small = { maxMessageBytes: 1_024 };
    const out = await pair(() => bytes('ok'), {}, small);
    expect(await out.ask({}, Buffer.alloc(size))).toMatchObject({ name: 'GwyhMessageTooLargeError', limit: 1_024 });
    expect(text((await out.ask()).payload)).toBe('ok');
    const back = await pair(() => Buffer.alloc(size), small);
    expect(await back.ask()).toMatchObject({ bytes: size, limit: 1_024 });
  });

  it('is refused when either side has too many open', async () => {
    const small = { maxSendQueueBytes: 65_536 };
    for (const [name, ...options] of [
      ['GwyhQueueFullError', small, {}],
      ['GwyhBusyError', {}, small],
    ]) {
      const { caller, ask } = await pair(() => {}, ...options);
      for (let i = 0; i < 4_096; i++) record(caller, 'job');
      expect((await ask()).name).toBe(name);
    }
  });
});

describe('a reply stream', () => {
  it('arrives in order under loss, with backpressure', async () => {
    let maxQueued = 0;
    const { network, caller, server } = await pair(async request => {
      for (let i = 0; i < 6_000; i++) {
        if (!request.write(bytes(`${i}`.padEnd(500)))) await request.drained();
        maxQueued = Math.max(maxQueued, server.metrics().unicastQueueBytes);
      }
      request.end();
    });
    network.conditions = () => ({ loss: 0.1, jitterMs: 2, duplication: 0.05 });
    const log = record(caller, 'job');
    await network.runUntil(() => log.ends.length > 0, 60_000);
    expect(log.replies.map(Number)).toEqual(Array.from({ length: 6_000 }, (_, i) => i));
    // The high-water mark, the window of unacknowledged data, and what is written ahead of it.
    expect(maxQueued).toBeLessThan(270_000 + 2 ** 20 + 56_000);
  });

  it('outlives its timeout and its session, until it is cancelled', async () => {
    const { network, caller, served, ask } = await pair(request => void request.write(bytes(1)));
    const controller = new AbortController();
    const logs = [record(caller, 'job'), record(caller, 'job', bytes(), { signal: controller.signal })];
    await ask();
    network.advance(400_000);
    expect(served.map(({ signal }) => signal.aborted)).toEqual([false, false, true]);
    logs[0].cancel();
    controller.abort();
    network.advance(10);
    expect(served.map(({ signal }) => signal.aborted)).toEqual([true, true, true]);
    expect(logs.map(({ ends }) => ends)).toEqual([[], ['AbortError']]);
  });

  it.each(['partition', 'close'])('ends on both sides after a %s', async fault => {
    const { cluster, network, caller, server, served } = await pair(request => void request.write(bytes()));
    const log = record(caller, 'job');
    network.advance(10);
    if (fault === 'close') void server.close();
    else cluster.isolate(server);
    await network.run(25_000);
    expect(log.ends).toEqual(['GwyhMemberLostError']);
    expect(served[0].isCancelled).toBe(true);
  });
});

describe('requestAll()', () => {
  it('yields a reply or an error for each serving member', async () => {
    const cluster = new NodeCluster();
    const handlers = [() => bytes('self'), () => bytes('ok'), () => Promise.reject('no'), () => {}, () => bytes()];
    const nodes = await cluster.add(6, (node, i) => i < 5 && node.serve('job', handlers[i]));
    cluster.isolate(nodes[4]);
    const seen = [];
    const results = await cluster.outcome(nodes[0].requestAll('job', bytes(), { onResult: each => seen.push(each) }));
    const byId = new Map(results.map(({ member, error, payload }) => [member.id, error?.name ?? text(payload)]));
    expect(nodes.map(({ id }) => byId.get(id))).toEqual([
      'self',
      'ok',
      'GwyhRemoteError',
      'GwyhTimeoutError',
      'GwyhMemberLostError',
      undefined,
    ]);
    expect(seen).toEqual(results);
  });

  it('reaches names that are not advertised, also on a draining node', async () => {
    const cluster = new NodeCluster();
    const [a, b] = await cluster.add(
      3,
      (node, i) => i < 2 && node.serve('status', () => bytes(), { advertise: false }),
    );
    await b.drain();
    expect(await cluster.outcome(a.requestAll('status', bytes()))).toEqual([]);
    const results = await cluster.outcome(a.requestAll('status', bytes(), { advertised: false, includeSelf: false }));
    expect(results.map(({ error }) => error?.name).sort()).toEqual(['GwyhNoHandlerError', undefined]);
  });
});
