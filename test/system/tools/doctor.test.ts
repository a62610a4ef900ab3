import { hostname } from 'node:os';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { KEY, OTHER_KEY, Site } from './site.js';

let site;
beforeEach(() => (site = new Site()).isolate());
afterEach(() => site.close());

const start = (seed = {}) =>
  site.start({ GWYH_BIND: '10.9.0.1', ...seed }, { GWYH_BIND: '10.9.0.2' }, { GWYH_BIND: '10.9.0.3' });

const textOf = ({ message, fix }) => [message.replaceAll(` (shop-api on ${hostname()})`, ''), ...fix].join(' ');

/** The text of each failed check, with members named by address alone. */
async function failures(timeout, env = {}) {
  const { code, values } = await site.cli(['doctor', '--json', '--timeout', timeout], env).ended;
  expect(code).toBe(1);
  const failed = values[0].findings.filter(({ level }) => level === 'fail');
  return Object.fromEntries(failed.map(finding => [finding.check, textOf(finding)]));
}

it('says that a wrong key and a firewall look alike', async () => {
  await site.start({ GWYH_BIND: '10.9.0.1' });
  const expected = { handshake: expect.stringMatching(/look alike.*Wrong key.*fingerprint \w{8}.*Firewall/) };
  expect(await failures('1s', { GWYH_KEYS: OTHER_KEY })).toEqual(expected);
  site.drop('ip daddr 10.9.0.100');
  expect(await failures('1s')).toEqual(expected);
});

it('names a missing key, as the other commands do', async () => {
  await site.start({ GWYH_BIND: '10.9.0.1' });
  const env = { GWYH_KEYS: '', GWYH_BIND: '' };
  expect(await failures('1s', env)).toEqual({ handshake: expect.stringMatching(/^No key is set/) });
  const { code, stderr } = await site.cli(['members', '--timeout', '1s'], env).ended;
  expect([code, stderr]).toEqual([3, expect.stringContaining('Neither GWYH_KEYS nor')]);
});

it('finds dead DNS', async () => {
  expect(await failures('1s', { GWYH_PEERS: 'seed.test' })).toEqual({ dns: expect.stringContaining('DNS server') });
});

it('warns of a seed with a wrong key and of an unanswered name, but not of a second address', async () => {
  await site.start({ GWYH_BIND: '0.0.0.0:7000' });
  await site.start({ GWYH_BIND: '10.9.0.2', GWYH_KEYS: OTHER_KEY });
  const GWYH_PEERS = '10.9.0.1:7000,10.9.0.4:7000,10.9.0.2,seed.test';
  const { code, values } = await site.cli(['doctor', '--json'], { GWYH_PEERS }).ended;
  const problems = values[0].findings.filter(({ level, check }) => level !== 'ok' && check !== 'buffers');
  expect(new Set(problems.map(({ check }) => check))).toEqual(new Set(['dns', 'handshake']));
  expect(problems[0].message).toContain('seed.test');
  expect([code, problems.at(-1).message]).toEqual([0, 'Seeds that do not answer: 10.9.0.2:6969.']);
});

it.each([
  ['10.9.0.2', '10.9.0.2:6969'],
  ['10.9.0.100', 'this host'],
])('finds a one-way firewall from %s, without causing suspicion', async (source, name) => {
  const instances = await start();
  site.drop(`ip saddr ${source} ip daddr 10.9.0.3`);
  const found = await failures('3s');
  expect(found).toEqual({ reachability: expect.stringContaining(`${name} -> 10.9.0.3:6969`) });
  expect(found.reachability).not.toContain('10.9.0.1:');
  expect(instances.flatMap(({ values }) => values).filter(({ alarm }) => alarm)).toEqual([]);
});

it('finds a narrow path and its direction', async () => {
  await start();
  site.drop('ip saddr 10.9.0.2 ip daddr 10.9.0.3 ip length > 1000');
  expect(await failures('5s')).toEqual({
    datagrams: expect.stringContaining(': 10.9.0.2:6969 -> 10.9.0.3:6969. Raise the MTU'),
  });
});

it('finds clock skew, a differing setting and a key that was promoted too early', async () => {
  await start({ SKEW_MS: '40500', GWYH_MAX_MESSAGE_BYTES: '1024', GWYH_KEYS: `${OTHER_KEY},${KEY}` });
  expect((await site.cli(['keys']).ended).code).toBe(1);
  expect(await failures('5s')).toEqual({
    clocks: expect.stringMatching(/10.9.0.1:6969 is (39|40)\.\d s ahead/),
    settings: expect.stringMatching(/maxMessageBytes" is 1024 on 10.9.0.1/),
    keys: expect.stringContaining('missing on 10.9.0.2:6969, 10.9.0.3:6969'),
  });
});

it('warns of a small socket buffer, and names the member', async () => {
  await site.start({ GWYH_BIND: '10.9.0.1', BUFFER_BYTES: '100000', GWYH_OFFLOAD: 'false' });
  const { code, stdout } = await site.cli(['doctor']).ended;
  expect(stdout).toMatch(/WARN +buffers .* 195 KiB.*: 10.9.0.1:6969 \(shop-api on .*\n.*net.core.rmem_max=4194304/);
  expect(code).toBe(0);
});

it('says which socket each member uses', async () => {
  await start({ GWYH_OFFLOAD: 'false' });
  const { code, values } = await site.cli(['doctor', '--json']).ended;
  const [settings, sockets] = ['settings', 'sockets'].map(name => values[0].findings.find(each => each.check === name));
  expect(sockets.message).toMatch(/Plain on 10.9.0.1:6969 \([^,]*\)\./);
  expect(sockets.message).toMatch(/Offloaded on 10.9.0.[23]:6969 .*, 10.9.0.[23]:6969/);
  expect([code, settings.level]).toEqual([0, 'ok']);
});
