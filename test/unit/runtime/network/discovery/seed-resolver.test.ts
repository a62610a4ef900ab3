import { beforeEach, describe, expect, it } from 'vitest';
import { Log } from '../../../../../lib/shared/log.js';
import type { Endpoint } from '../../../../../lib/engine/base/endpoint.js';
import type { DatagramSocket } from '../../../../../lib/runtime/network/datagram-network.js';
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
  startAt({ address: '10.0.0.9', port: 7, family: 'IPv4' }, ...hosts);
}

function startAt(local: DatagramSocket['address'], ...hosts: string[]): void {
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
  network = new VirtualNetwork({ names: { 'one.test': ['10.0.0.1'], 'many.test': ['10.0.1.1', '10.0.1.2'] } });
  warnings = [];
  resolved = [];
  isJoined = false;
});

describe('seeds', () => {
  it('are all addresses of all names, and addresses as they are', async () => {
    startWith('one.test', '192.0.2.1', 'many.test');
    await network.run(0);
    expect(resolved.map(list => list.toSorted())).toEqual([['10.0.0.1:7', '10.0.1.1:7', '10.0.1.2:7', '192.0.2.1:7']]);
  });

  it('are resolved every five seconds before joining, and then once a minute', async () => {
    startWith('one.test');
    await network.run(20_000);
    expect(resolved.length).toBe(5);
    isJoined = true;
    await network.run(125_000);
    expect(resolved.length).toBe(8);
  });

  it('whose names get no answer for long do not keep the others back, and come when they are resolved', async () => {
    const answers = answerByHand('slow.test');
    startWith('slow.test', 'one.test');
    await network.run(1_000);
    expect(resolved).toEqual([['10.0.0.1:7']]);
    network.names.set('one.test', ['10.9.9.9']);
    await network.run(5_000);
    expect(resolved.at(-1)).toEqual(['10.9.9.9:7']);
    expect(answers.length).toBe(1);
    answers.shift()!(['10.0.2.1']);
    await network.run(0);
    expect(resolved.at(-1)!.toSorted()).toEqual(['10.0.2.1:7', '10.9.9.9:7']);
  });

  it('stay as they were while their names get no answer', async () => {
    startWith('one.test', 'many.test');
    await network.run(0);
    const answers = answerByHand('many.test');
    await network.run(10_000);
    answers.shift()!(['10.0.1.3']);
    await network.run(0);
    expect(resolved.pop()).toEqual(['10.0.0.1:7', '10.0.1.3:7']);
    for (const list of resolved) expect(list).toEqual(['10.0.0.1:7', '10.0.1.1:7', '10.0.1.2:7']);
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

  it.each([
    ['an IPv4 socket reaches IPv4', '0.0.0.0', 'IPv4', ['10.0.0.1:7']],
    ['a socket with an IPv6 address reaches IPv6', 'fd00::2', 'IPv6', ['fd00::1:7']],
    ['a socket with all IPv6 addresses reaches both', '::', 'IPv6', ['10.0.0.1:7', 'fd00::1:7']],
  ] as const)('are those addresses that the socket reaches: %s', async (_, address, family, reached) => {
    network.names.set('both.test', ['10.0.0.1', 'fd00::1']);
    startAt({ address, port: 7, family }, 'both.test');
    await network.run(0);
    expect([resolved, warnings]).toEqual([[reached], []]);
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
