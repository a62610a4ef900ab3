import { describe, expect, it } from 'vitest';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';
import { VirtualNetwork } from '../../../lib/testing/virtual-network.js';
import { narrow, startPair } from './narrow-path-cluster.js';

describe('loopback', () => {
  describe.each([1_200, 1_472, 9_216, 30_000])('that drops datagrams above %d bytes', maxBytes => {
    it.each([
      [40, 60],
      [20_000, 60],
      [1, 3_000],
      [2, 500_000],
    ])('delivers %d events of %d bytes without a warning', (count, bytes) => {
      const { deliver, warnings } = startPair('127.0.0.1', maxBytes);
      expect(deliver(count, bytes, 5_000)).toBe(count);
      expect(warnings()).toEqual([]);
    });
  });

  it('uses large datagrams again once they pass', () => {
    const { deliver, path } = startPair('127.0.0.1', 1_472);
    deliver(1, 500_000);
    path.maxBytes = Infinity;
    expect([deliver(1, 500_000), deliver(1, 500_000)]).toEqual([1, 1]);
    expect(path.largestPassed).toBeGreaterThan(60_000);
  });
});

describe.each(['127.0.0.1', '10.0.0.1'])('a path to %s', address => {
  it.each([548, 1_000, 1_150])('that carries only %d bytes delivers small events, and warns once', maxBytes => {
    const { deliver, warnings } = startPair(address, maxBytes);
    expect(deliver(500, 60)).toBe(500);
    expect(deliver(1, 200_000)).toBe(0);
    // These wait until the loss of the large one is reported.
    expect(deliver(500, 60, 15_000)).toBe(500);
    expect(deliver(500, 60, 1_000)).toBe(500);
    expect(warnings()).toEqual([maxBytes]);
  });

  it('is followed as it narrows and widens', () => {
    const { deliver, warnings, path } = startPair(address, Infinity);
    for (path.maxBytes of [Infinity, 1_000, 700]) expect(deliver(500, 60, 15_000)).toBe(500);
    expect(warnings()).toEqual([1_000, 700]);
    path.maxBytes = Infinity;
    expect(deliver(1, 20_000)).toBe(1);
  });
});

it('a cluster whose member table exceeds one datagram forms over narrow paths', () => {
  const cluster = new VirtualCluster({ conditions: { latencyMs: 2 }, checkEvery: 100 });
  narrow(cluster.network, 600);
  for (let i = 0; i < 20; i++, cluster.advance(200)) cluster.add();
  expect(() => cluster.join(15_000)).not.toThrow();
});

it('the warning names the peer and the size', async () => {
  const network = new VirtualNetwork();
  narrow(network, 1_000);
  const warnings = [];
  const logger = { log() {}, error() {}, warn: line => warnings.push(line) };
  const nodes = [7001, 7002].map(
    port => new GwyhNode({ network, logger, bind: `127.0.0.1:${port}`, peers: ['127.0.0.1:7001'] }),
  );
  nodes[1].onBroadcast(() => {});
  for (const node of nodes) await node.start();
  await network.run(2_000);
  await nodes[0].broadcast(new Uint8Array(1_050));
  await network.run(10_000);
  expect(warnings).toContainEqual(
    expect.stringMatching(`${nodes[1].id} .*127.0.0.1:7002. drops UDP datagrams above 1000 bytes`),
  );
  await network.until(Promise.all(nodes.map(node => node.close())));
});
