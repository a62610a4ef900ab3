import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { parsePeers } from '../../../../../lib/runtime/config/addresses.js';
import { needsIpv6 } from '../../../../../lib/runtime/network/discovery/default-host.js';
import { VirtualNetwork } from '../../../../../lib/testing/index.js';

const BOTH = ['10.0.0.9', 'fd00::9'];

it.each([
  [['[fd00::1]:6969'], BOTH, true],
  [['six.test', 'unknown.test'], BOTH, true],
  [async () => ['six.test'], BOTH, true],
  [['six.test', 'both.test'], BOTH, false],
  [['six.test'], ['10.0.0.9'], false],
  [['unknown.test'], BOTH, false],
  [['unknown.test'], ['fd00::9'], true],
  [() => new Promise(() => {}), BOTH, false],
])('with the seeds %o on a machine with %j, binds IPv6: %s', async (peers, own, expected) => {
  const network = new VirtualNetwork({ names: { 'six.test': ['fd00::1'], 'both.test': ['10.0.0.1', 'fd00::1'] } });
  expect(await network.until(needsIpv6(network, parsePeers(peers, 'peers'), own))).toBe(expected);
});

const replace = replacement => {
  os.networkInterfaces = replacement;
  syncBuiltinESMExports();
};

it.each([
  [[{ address: 'fd00::9', scopeid: 0 }, { address: '169.254.7.1' }], true],
  [[{ address: 'fd00::9', scopeid: 0 }, { address: '169.25.7.1' }], false],
  [[{ address: 'fe80::9', scopeid: 2 }, { address: '169.254.7.1' }], false],
])('without seeds and with the interface %j, binds IPv6: %s', async (eth0, expected) => {
  const { networkInterfaces } = os;
  onTestFinished(() => replace(networkInterfaces));
  replace(() => ({ eth0 }));
  const network = new VirtualNetwork();
  expect(await network.until(needsIpv6(network, []))).toBe(expected);
});
