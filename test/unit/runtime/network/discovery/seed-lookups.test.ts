import { describe, expect, it } from 'vitest';
import { SeedResolver } from '../../../../../lib/runtime/network/discovery/seed-resolver.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

const seedOf = host => ({ host, port: 7 });
const hostsOf = endpoints => endpoints.map(({ address }) => address).join();

/**
 * `answers` has a list for each name, and for the `provider`. A name without one is unknown, and one with `hangs` is
 * answered when the test calls its entry in `pending`.
 */
async function start(names, answers, { isJoined = true, local = { address: '10.0.0.9', family: 'IPv4' } } = {}) {
  const network = new VirtualNetwork();
  const [lookups, warnings, resolved, listed, pending] = [[], [], [], [], []];
  async function lookUp(name, signal) {
    lookups.push(`${name} at ${network.now()}`);
    if (answers[name] === 'hangs') return new Promise((resolve, reject) => pending.push({ resolve, reject, signal }));
    return answers[name] ?? Promise.reject(new Error('unknown'));
  }
  network.resolve = lookUp;
  const provider = {
    name: 'provider',
    list: async (_network, signal) => (await lookUp('provider', signal)).map(seedOf),
  };
  const resolver = new SeedResolver(
    network,
    local,
    names.map(name => (name === 'provider' ? provider : seedOf(name))),
    { warn: (_code, line) => warnings.push(line) },
    () => isJoined,
    endpoints => resolved.push(hostsOf(endpoints)),
    (seed, endpoints) => listed.push(`${seed.name ?? seed.host}: ${hostsOf(endpoints)}`),
  );
  resolver.start();
  await network.run(0);
  const state = () => [hostsOf(resolver.current), resolver.unresolved.map(seed => seed.name ?? seed.host).join()];
  return { network, resolver, lookups, warnings, resolved, listed, pending, state };
}

it.each([
  ['a name', ['a'], { a: ['1', '2'] }, ['a: 1,2']],
  ['a provider', ['provider'], { provider: ['a', 'b'], a: ['1'], b: ['2'] }, ['provider: 1,2']],
  ['no name that fails', ['a'], {}, []],
  ['no empty list', ['provider'], { provider: [] }, []],
  ['no list with an unknown name', ['provider'], { provider: ['a', 'b'], a: ['1'] }, []],
  ['no list that may have been cut', ['provider'], { provider: Array(256).fill('a'), a: ['1'] }, []],
])('what counts as a complete list of replicas: %s', async (_, names, answers, expected) => {
  expect((await start(names, answers)).listed).toEqual(expected);
});

it.each(['provider', 'a'])(
  'the addresses behind a failing %s are kept, but count as unresolved until it answers',
  async name => {
    const answers = { provider: ['a'], a: ['1'] };
    const { network, resolved, listed, state } = await start(['provider'], answers);
    const answer = answers[name];
    delete answers[name];
    await network.run(60_000);
    expect([state(), resolved.at(-1), listed.length]).toEqual([['', name], '1', 1]);
    answers[name] = answer;
    await network.run(60_000);
    expect([state(), listed.length]).toEqual([['1', ''], 2]);
  },
);

describe('a node asks again', () => {
  it.each([
    ['every 5 s for a name without an address once it has joined', ['a', 'b'], { b: ['2'] }, true, [0, 5_000, 10_000]],
    ['every second at first while it has not', ['a'], {}, false, [0, 1_000, 2_000, 3_000, 4_000, 5_000, 10_000]],
    [
      'every 5 s for a listed name without an address',
      ['provider'],
      { provider: ['b', 'a'], b: ['2'] },
      true,
      [0, 5_000, 10_000],
    ],
    ['not within a minute for one that has an address', ['provider', 'b'], { provider: ['a'], a: ['1'] }, true, [0]],
  ])('%s', async (_, names, answers, isJoined, times) => {
    const { network, lookups } = await start(names, answers, { isJoined });
    await network.run(11_000);
    expect(lookups.filter(each => each.startsWith('a '))).toEqual(times.map(at => `a at ${at}`));
  });
});

it.each(['resolve', 'reject'])(
  'the lookup of a name that is no longer listed is aborted, and ignored if it should %s',
  async end => {
    const answers = { provider: ['a'], a: 'hangs', b: ['2'] };
    const { network, warnings, resolved, listed, pending } = await start(['provider'], answers);
    answers.provider = ['b'];
    await network.run(5_000);
    expect(pending[0].signal.aborted).toBe(true);
    pending[0][end](['1']);
    await network.run(0);
    expect([resolved.at(-1), listed]).toEqual(['2', ['provider: 2']]);
    expect(warnings).toEqual([expect.stringMatching(/"a:7" has had no answer for 2000 ms.* and the DNS server/)]);
  },
);

it.each(['a', 'provider'])('a stopped resolver says nothing more of the pending lookup of %s', async name => {
  const { network, resolver, lookups, warnings, resolved, listed, pending } = await start(
    [name],
    { [name]: 'hangs' },
    { isJoined: false },
  );
  resolver.stop();
  await network.run(3_000);
  pending[0].resolve(['1']);
  resolver.start();
  await network.run(60_000);
  expect([pending[0].signal.aborted, lookups.length, warnings, resolved, listed]).toEqual([true, 1, [], [], []]);
});

it.each([
  [{ address: '0.0.0.0', family: 'IPv4' }, '1,127.0.0.1'],
  [{ address: '::', family: 'IPv6' }, '1,::1,127.0.0.1'],
  [{ address: '::2', family: 'IPv6' }, '::1,::2'],
])('a cluster worker at %j has the seeds that it can reach, and its siblings: %s', async (local, seeds) => {
  const answers = { a: ['1', '::1'], '127.0.0.1': ['127.0.0.1'], '::2': ['::2'] };
  expect((await start(['a'], answers, { local: { ...local, sharedPort: 8 } })).resolved).toEqual([seeds]);
});
