import { getEventListeners } from 'node:events';
import { describe, expect, it, vi } from 'vitest';
import { bytes, NodeCluster, text } from '../../../support/nodes/node-cluster.js';
import { countsOf, startNodes } from './lab.js';

const listenersOf = signal => getEventListeners(signal, 'abort').length;

describe('requestAll()', () => {
  it('gives the last reply or the error of each member as it arrives', async () => {
    const { cluster, caller, servers, open } = await startNodes([{ tags: { a: 'b' } }, {}, {}]);
    const [onResult, onAsk, { signal }] = [vi.fn<() => void>(), vi.fn<() => void>(), new AbortController()];
    const asking = caller.requestAll('job', bytes(), { onResult, onAsk, signal, timeoutMs: 200 });
    await cluster.pass(20);
    const [first, second, third] = open.toSorted((a, b) => a.index - b.index);
    for (const request of [first, third]) request.write(bytes('early'));
    first.end(bytes('last'));
    await cluster.pass(20);
    expect(onResult).toHaveBeenCalledTimes(1);
    second.fail('no');
    const results = await cluster.outcome(asking);
    expect(results.map(({ member }) => member.id)).toEqual(servers.map(({ id }) => id));
    expect(results.map(({ payload, error }) => error?.name ?? text(payload))).toEqual([
      'last',
      'GwyhRemoteError',
      'GwyhTimeoutError',
    ]);
    expect([results[0].member.tags, onResult.mock.calls.flat(), onAsk.mock.calls[0][0].length]).toEqual([
      { a: 'b' },
      results,
      3,
    ]);
    expect(listenersOf(signal)).toBe(0);
  });

  it('asks only the members that match, and so does findMembers() list', async () => {
    const { cluster, caller, servers } = await startNodes([{}, { zone: 'far' }]);
    const nodes = [caller, ...servers];
    for (const node of [caller, servers[1]]) node.serve('some', () => bytes());
    await cluster.pass(100);
    const indexes = members => members.map(({ id }) => nodes.findIndex(node => node.id === id)).toSorted();
    const cases = [
      [{}, [0, 2]],
      [{ includeSelf: false }, [2]],
      [{ zones: ['far'] }, [2]],
      [{ zones: ['none'] }, []],
      [{ advertised: false }, [0, 1, 2]],
      [{ member: servers[0].id }, [1]],
    ];
    for (const [options, expected] of cases) {
      const results = await cluster.outcome(caller.requestAll('some', bytes(), options));
      expect(indexes(results.map(({ member }) => member))).toEqual(expected);
    }
    for (const [options, expected] of cases.slice(0, 2))
      expect(indexes(await caller.findMembers('some', options))).toEqual(expected);
  });

  it.each([
    ['has just removed its handler', (_server, remove) => remove()],
    ['has just begun to drain', server => void server.drain()],
  ])('has no result for a member that %s', async (_, change) => {
    const { cluster, caller, server } = await startNodes();
    const remove = server.serve('some', () => bytes());
    await cluster.pass(100);
    change(server, remove);
    expect([await cluster.outcome(caller.requestAll('some', bytes())), countsOf(server)]).toEqual([[], { Refused: 1 }]);
  });

  it('cancels all handlers when it is aborted, and holds its memory until then', async () => {
    const { cluster, caller, open } = await startNodes([{}, {}], { maxSendQueueBytes: 65_536 });
    const controller = new AbortController();
    // Two of these would fit if they were for one member.
    const ask = options => caller.requestAll('job', bytes(), { overheadBytes: 31_000, timeoutMs: 100, ...options });
    const asking = ask({ signal: controller.signal });
    await expect(ask()).rejects.toThrow('The send queue is full');
    await cluster.pass(20);
    controller.abort('reason');
    await expect(asking).rejects.toBe('reason');
    await cluster.pass(20);
    expect(open.map(({ isCancelled }) => isCancelled)).toEqual([true, true]);
    expect(await cluster.outcome(ask())).toHaveLength(2);
    await expect(Promise.all([ask(), ask()])).rejects.toThrow('The send queue is full');
  });
});

describe('while a node joins, a call for all members', () => {
  it('waits for the members and their names', async () => {
    const { cluster, server } = await startNodes();
    server.serve('some', () => bytes());
    const node = cluster.create();
    const { signal } = new AbortController();
    const calls = [
      node.findMembers('some', { signal }),
      node.requestAll('some', bytes(), { signal }),
      node.request('some', bytes()),
    ];
    expect(await cluster.outcome(Promise.all(calls))).toMatchObject([
      [{ id: server.id }],
      [{ member: { id: server.id } }],
      { member: { id: server.id } },
    ]);
    await cluster.pass(100);
    expect([listenersOf(signal), countsOf(server)]).toEqual([0, { Served: 2 }]);
  });

  it.each(['requestAll', 'findMembers'])('by %s() ends with its timeout or its signal', async method => {
    const cluster = new NodeCluster();
    const { node } = await cluster.start({ peers: ['10.9.9.9'] });
    const call = options =>
      method === 'findMembers' ? node[method]('job', options) : node[method]('job', bytes(), options);
    const controller = new AbortController();
    const aborted = call({ signal: controller.signal });
    controller.abort('reason');
    await expect(aborted).rejects.toBe('reason');
    const { message } = await cluster.outcome(call({ timeoutMs: 100 }));
    expect([message, node.clock.now()]).toEqual([expect.stringContaining('has not joined a cluster'), 100]);
    node.serve('job', () => bytes());
    // The node may be the first of its cluster.
    expect(await cluster.outcome(call({}))).toHaveLength(1);
    expect(countsOf(node).Served).toBe(method === 'findMembers' ? undefined : 1);
  });
});
