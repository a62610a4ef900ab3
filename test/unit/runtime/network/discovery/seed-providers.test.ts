import { describe, expect, it, vi } from 'vitest';
import { Log } from '../../../../../lib/shared/log.js';
import { parsePeers } from '../../../../../lib/runtime/config/addresses.js';
import { SeedResolver } from '../../../../../lib/runtime/network/discovery/seed-resolver.js';
import { GwyhNode } from '../../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

const makeLogger = () => ({ log: vi.fn<() => unknown>(), warn: vi.fn<() => unknown>(), error: vi.fn<() => unknown>() });
const never = () => new Promise(() => {});

async function start(peers, overrides = {}) {
  const network = Object.assign(new VirtualNetwork({ names: { 'a.test.': ['10.0.0.1'] } }), overrides);
  const logger = makeLogger();
  const lists = [];
  const record = endpoints => lists.push(endpoints.map(({ address, port }) => `${address}:${port}`));
  const local = { address: '10.0.0.9', port: 7, family: 'IPv4' };
  const resolver = new SeedResolver(
    network,
    local,
    parsePeers(peers, 'peers'),
    new Log(logger, []),
    () => false,
    record,
  );
  resolver.start();
  await network.run(300);
  return { network, warn: logger.warn, lists, resolver };
}

describe('a peers function', () => {
  it('connects a node to the first one, whose list is empty', async () => {
    const network = new VirtualNetwork();
    const nodes = [[], ['127.0.0.1:7000']].map(
      (list, i) => new GwyhNode({ network, logger: makeLogger(), bind: `:${7000 + i}`, peers: async () => list }),
    );
    await network.until(Promise.all(nodes.map(node => node.ready())));
    expect(nodes[0].members()).toMatchObject([{ id: nodes[1].id }]);
    await network.until(Promise.all(nodes.map(node => node.close())));
  });

  it('is asked again after a second if its first list is empty, so that the join is not late', async () => {
    const network = new VirtualNetwork();
    const missed = [];
    const create = (port, peers) => {
      const node = new GwyhNode({ network, logger: makeLogger(), bind: `:${port}`, peers });
      node.on('missed', info => missed.push(info));
      void node.start();
      return node;
    };
    const nodes = [7000, 7001].map(port => create(port, ['127.0.0.1:7000']));
    await network.run(30_000);
    const peers = vi.fn<() => unknown>(() => ['127.0.0.1:7000']).mockReturnValueOnce([]);
    nodes.push(create(7002, peers));
    await network.run(1_500);
    expect(nodes[2].members()).toHaveLength(2);
    await network.run(3_000);
    expect(peers).toHaveBeenCalledTimes(2);
    await network.run(15_000);
    expect(missed).toEqual([]);
    await network.until(Promise.all(nodes.map(node => node.close())));
  });

  it('replaces its previous list', async () => {
    const answers = [['a.test.:1', '10.0.0.2'], ['10.0.0.3:3'], []];
    const { network, lists } = await start(() => answers.shift());
    await network.run(10_000);
    expect(lists).toEqual([['10.0.0.1:1', '10.0.0.2:6969'], ['10.0.0.3:3'], []]);
  });

  it.each([
    ['SyntaxError', () => JSON.parse('{')],
    ['(undefined)', () => Promise.reject()],
    ['use a list', () => undefined],
    ['peers()[0]', () => ['http://a']],
    ['no answer within', never],
  ])('keeps its list, warns once and is retried after: %s', async (cause, fail) => {
    const peers = vi.fn<() => unknown>(fail).mockResolvedValueOnce(['10.0.0.2:2']);
    const { network, lists, warn } = await start(peers);
    await network.run(45_000);
    expect(new Set(lists.map(String))).toEqual(new Set(['10.0.0.2:2']));
    expect(warn.mock.calls).toEqual([[expect.stringContaining(cause)]]);
    expect(peers.mock.calls.length).toBeGreaterThan(2);
  });

  it('runs once at a time, warns of the delay, and is aborted silently on close', async () => {
    const peers = vi.fn<() => unknown>(never);
    const { network, resolver, warn, lists } = await start(peers);
    await network.run(20_000);
    expect(warn.mock.calls).toEqual([[expect.stringContaining('no answer for 2000 ms')]]);
    warn.mockClear();
    resolver.stop();
    await network.run(60_000);
    expect(peers.mock.calls.map(([signal]) => signal.aborted)).toEqual([true]);
    expect([warn.mock.calls, lists]).toEqual([[], []]);
  });

  it('supplies at most 256 seeds', async () => {
    const { lists } = await start(() => Array.from({ length: 300 }, (_, i) => `10.0.0.1:${i + 1}`));
    expect(lists[0]).toHaveLength(256);
  });
});

describe('an srv: name', () => {
  it.each(['srv:_g._udp.test', 'SRV:_g._udp.test', '"srv:_g._udp.test"'])('can be written %s', text => {
    expect(parsePeers(`${text},srv:7000`, 'peers')).toMatchObject([
      { name: 'srv:_g._udp.test' },
      { host: 'srv', port: 7000 },
    ]);
  });

  it.each(['srv:', 'srv:a.test:7000', 'srv:a..test'])('cannot be %s', text => {
    expect(() => parsePeers(text, 'peers')).toThrow('without a port');
  });

  it('is not held up by a target that does not resolve', async () => {
    const { lists } = await start('srv:test', {
      resolveSrv: async () => ['', 'a.test', 'b.test'].map(name => ({ name, port: 5, priority: 0 })),
      resolve: async host => (host === 'a.test.' ? never() : ['10.0.0.2']),
    });
    expect(lists).toEqual([['10.0.0.2:5']]);
  });

  it('warns if the records say that the service is not available', async () => {
    const { warn } = await start('srv:test', { resolveSrv: async () => [{ name: '.', port: 0, priority: 0 }] });
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('no SRV record has a target and a port'));
  });

  it('warns on a network without SRV records, and leaves the other seeds working', async () => {
    const { lists, warn } = await start('srv:test,10.0.0.2:2');
    expect(lists).toEqual([['10.0.0.2:2']]);
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('does not support SRV'));
  });
});
