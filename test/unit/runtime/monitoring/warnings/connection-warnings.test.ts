import { beforeEach, describe, expect, it } from 'vitest';
import type { GwyhNodeOptions } from '../../../../../lib/runtime/config/gwyh-node-options.js';
import { resolveSettings } from '../../../../../lib/runtime/config/node-settings.js';
import { GwyhNode } from '../../../../../lib/runtime/index.js';
import { ConnectionWarnings } from '../../../../../lib/runtime/monitoring/warnings/connection-warnings.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

const STRANGER = { address: '192.0.2.1', port: 7 };

let network: VirtualNetwork;
let warned: string[];
let hasPeers: boolean;
let port: number;

const logger = { log: () => undefined, error: () => undefined, warn: (message: string) => void warned.push(message) };

function start(options: GwyhNodeOptions = {}, { isSingle = false, hasJoined = false } = {}): ConnectionWarnings {
  return new ConnectionWarnings(
    resolveSettings({ network, logger, ...options }, {}),
    network,
    () => !hasPeers,
    () => port,
    () => isSingle,
    () => hasJoined,
  );
}

beforeEach(() => {
  network = new VirtualNetwork();
  warned = [];
  hasPeers = false;
  port = 6969;
});

describe('the operator is told', () => {
  it('that no key fits of one sender at a time, and of another one when that has been silent', () => {
    const warnings = start();
    const another = { ...STRANGER, port: 8 };
    warnings.noKeyFits(STRANGER);
    network.advance(5_000);
    warnings.noKeyFits(another);
    expect(warned).toEqual([]);
    network.advance(200_000);
    warnings.noKeyFits(another);
    network.advance(5_000);
    warnings.noKeyFits(another);
    expect(warned.length).toBe(1);
    expect(warned[0]).toMatch(/192.0.2.1:8.*"keys" and "cluster"/);
  });

  it('that a clock differs, by how much, and what is allowed', () => {
    start({ timeLockMs: 30_000 }).clockSkew(STRANGER, -90_400);
    expect(warned[0]).toContain('192.0.2.1:7 differs from ours by -90 s');
    expect(warned[0]).toContain('"timeLockMs" (30000 ms)');
  });

  it('of each of these once a minute', () => {
    const warnings = start();
    warnings.noKeyFits(STRANGER);
    for (const ms of [5_000, 59_999, 1]) {
      network.advance(ms);
      warnings.noKeyFits(STRANGER);
      warnings.clockSkew(STRANGER, 90_000);
    }
    expect(warned.length).toBe(4);
  });

  it('that no peer answers, after a while and then each minute, as long as it is so', () => {
    start({ peers: ['a:1', 'b:2'] });
    network.advance(14_999);
    expect(warned).toEqual([]);
    network.advance(60_001);
    expect(warned.length).toBe(2);
    expect(warned[0]).toContain('No response from the seeds (a:1, b:2)');
    hasPeers = true;
    network.advance(600_000);
    expect(warned.length).toBe(2);
  });

  it('that no peer answers where another cluster has the default port, though nobody named peers, and what to do', () => {
    port = 49_152;
    start();
    network.advance(15_000);
    expect(warned.length).toBe(1);
    expect(warned[0]).toContain('No response from the seeds (127.0.0.1:6969)');
    expect(warned[0]).toContain(
      'Another cluster or program on this machine is using port 6969. Give each cluster its own port',
    );
    port = 6969;
    network.advance(600_000);
    expect(warned.length).toBe(1);
  });

  it('once, that a node with keys names no peers: the others may all wait for it to do so', () => {
    start({ keys: [`hex:${'0f'.repeat(32)}`] });
    network.advance(600_000);
    expect(warned).toEqual([expect.stringContaining('no seeds configured. Set "peers" (GWYH_PEERS)')]);
  });

  it('nothing of the default port when another one was asked for', () => {
    start({ bind: '127.0.0.1:7000', peers: ['a:1'] });
    network.advance(15_000);
    expect(warned[0]).toMatch(/Still trying\. \[GWYH_CLUSTER_NO_RESPONSE\]$/);
  });

  it.each([
    ['when nobody named peers, and it has the port where others look', {}],
    ['when there are none to answer', { peers: [] }],
  ])('nothing of silence %s', (_, options) => {
    start(options);
    network.advance(600_000);
    expect(warned).toEqual([]);
  });

  it('nothing by a node that has closed', async () => {
    const node = new GwyhNode({ network, logger, peers: ['127.0.0.1:1'] });
    await node.start();
    await network.until(node.close());
    await network.run(600_000);
    expect(warned).toEqual([]);
  });
});

it.each([
  [{ isSingle: true }, 6969, /^The seeds \(a:1\) list only this node.*SINGLE_REPLICA/, 1],
  [{ isSingle: true }, 50_000, /is using port 6969.*NO_RESPONSE/, 2],
  [{ hasJoined: true }, 50_000, /Still trying\. .GWYH_CLUSTER_NO_RESPONSE/, 2],
])('a node with %j at port %i and without peers logs %s', (state, boundPort, line, count) => {
  port = boundPort;
  start({ peers: ['a:1'] }, state);
  network.advance(80_000);
  expect(warned).toEqual(Array(count).fill(expect.stringMatching(line)));
});

it('the last finding about keys or clocks replaces the general advice', () => {
  const warnings = start({ peers: ['a:1'] });
  expect(warnings.explainIsolation()).toContain('Check that they are running');
  warnings.clockSkew(STRANGER, 90_000);
  expect(warnings.explainIsolation()).toMatch(/^No response from the seeds \(a:1\)\. The clock of 192.0.2.1:7 differs/);
});

it('a sender without a fitting key stays tracked while it keeps sending', () => {
  const warnings = start();
  for (let i = 0; i < 4; i++) {
    warnings.noKeyFits(STRANGER);
    network.advance(100_000);
  }
  expect(warned.filter(line => line.includes('KEY_MISMATCH'))).toHaveLength(3);
});

it('CPU starvation is logged once a minute', () => {
  const warnings = start({ peers: [] });
  expect([0, 59_999, 1].map(ms => (network.advance(ms), warnings.starved(), warned.length))).toEqual([1, 1, 2]);
});
