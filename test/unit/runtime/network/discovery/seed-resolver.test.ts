import { beforeEach, describe, expect, it } from 'vitest';
import { Log } from '../../../../../lib/shared/log.js';
import type { Endpoint } from '../../../../../lib/engine/base/endpoint.js';
import { SeedResolver } from '../../../../../lib/runtime/network/discovery/seed-resolver.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

let network: VirtualNetwork;
let warnings: string[];
let resolved: string[][];
let isJoined: boolean;
let resolver: SeedResolver;

const record = (endpoints: readonly Endpoint[]) =>
  void resolved.push(endpoints.map(({ address, port }) => `${address}:${port}`));

function startWith(...hosts: string[]): void {
  const local = { address: '10.0.0.9', port: 7, family: 'IPv4' };
  const logger = {
    log: () => undefined,
    error: () => undefined,
    warn: (message: string) => void warnings.push(message),
  };
  const seeds = hosts.map(host => ({ host, port: 7 }));
  resolver = new SeedResolver(network, local, seeds, new Log(logger, []), () => isJoined, record);
  resolver.start();
}

/** From now on this name is resolved when one of the functions in the list is called. */
function answerByHand(name: string): ((addresses: string[]) => void)[] {
  const answers: ((addresses: string[]) => void)[] = [];
  const resolve = network.resolve.bind(network);
  network.resolve = host => (host === name ? new Promise(answer => answers.push(answer)) : resolve(host));
  return answers;
}

beforeEach(() => {
  network = new VirtualNetwork({ names: { 'one.test': ['10.0.0.1'] } });
  warnings = [];
  resolved = [];
  isJoined = false;
});

describe('seeds', () => {
  it('are resolved every five seconds before joining, and then once a minute', async () => {
    startWith('one.test');
    await network.run(20_000);
    expect(resolved.length).toBe(5);
    isJoined = true;
    await network.run(125_000);
    expect(resolved.length).toBe(8);
  });

  it('that cannot be resolved are warned of once a minute each, with the code and the option', async () => {
    startWith('nowhere.test', 'neither.test');
    await network.run(59_999);
    expect(warnings.length).toBe(2);
    expect(warnings[0]).toContain('"nowhere.test:7" (ENOTFOUND)');
    expect(warnings[0]).toContain('check "peers"');
    await network.run(5_001);
    expect(warnings.length).toBe(4);
  });

  it('that the socket cannot reach at all are warned of once', async () => {
    network.names.set('six.test', ['fd00::1']);
    startWith('six.test', 'one.test');
    await network.run(600_000);
    expect(resolved.at(-1)).toEqual(['10.0.0.1:7']);
    expect(warnings).toEqual([
      'The peer "six.test:7" has no IPv4 address, so it is unreachable from 10.0.0.9:7. ' +
        'Change "peers", or set "bind" to "[::]" to use both IPv4 and IPv6. [GWYH_NETWORK_FAMILY_MISMATCH]',
    ]);
  });
});

it('warns once of a first lookup that hangs, and not of a later one', async () => {
  const answers = answerByHand('slow.test');
  startWith('one.test', 'slow.test');
  await network.run(1_999);
  expect(warnings).toEqual([]);
  await network.run(20_000);
  answers[0](['10.0.0.2']);
  await network.run(20_000);
  expect(answers).toHaveLength(2);
  expect(warnings).toEqual([expect.stringMatching(/"slow.test:7" has had no answer.*DNS server/)]);
});
