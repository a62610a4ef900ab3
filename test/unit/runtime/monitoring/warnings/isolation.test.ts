import { expect, it } from 'vitest';
import { ConnectionWarnings } from '../../../../../lib/runtime/monitoring/warnings/connection-warnings.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

const PEER = { address: '192.0.2.1', port: 7 };

function setUp({ port = 6969, isSingle = false, hasJoined = false } = {}) {
  const network = new VirtualNetwork();
  const lines = [];
  const logger = { warn: (code, line) => lines.push(`${code} ${line}`) };
  const settings = { network, logger, peers: [{ host: 'a', port: 1 }], bind: { port: 6969 }, isBindFlexible: true };
  return {
    network,
    lines,
    warnings: new ConnectionWarnings(
      settings,
      () => false,
      () => port,
      () => isSingle,
      () => hasJoined,
    ),
  };
}

it.each([
  [{ isSingle: true }, /SINGLE_REPLICA The seeds \(a:1\) list only this node/, 1],
  [{ isSingle: true, port: 50_000 }, /NO_RESPONSE .*is using port 6969/, 2],
  [{ hasJoined: true, port: 50_000 }, /NO_RESPONSE .*Still trying\.$/, 2],
])('a node with %j and without peers logs %s', (options, line, count) => {
  const { network, lines } = setUp(options);
  network.advance(80_000);
  expect(lines).toEqual(Array(count).fill(expect.stringMatching(line)));
});

it('the last finding about keys or clocks replaces the general advice', () => {
  const { warnings } = setUp();
  expect(warnings.explainIsolation()).toContain('Check that they are running');
  warnings.clockSkew(PEER, 90_000);
  expect(warnings.explainIsolation()).toMatch(/^No response from the seeds \(a:1\)\. The clock of 192.0.2.1:7 differs/);
});

it('a sender without a fitting key stays tracked while it keeps sending', () => {
  const { network, lines, warnings } = setUp({ isSingle: true });
  for (let i = 0; i < 4; i++) {
    warnings.noKeyFits(PEER);
    network.advance(100_000);
  }
  expect(lines.filter(line => line.includes('KEY_MISMATCH'))).toHaveLength(3);
});

it('CPU starvation is logged once a minute', () => {
  const { network, lines, warnings } = setUp();
  warnings.stop();
  expect([0, 59_999, 1].map(ms => (network.advance(ms), warnings.starved(), lines.length))).toEqual([1, 1, 2]);
});
