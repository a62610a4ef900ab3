import { writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, inject, it, onTestFinished } from 'vitest';
import { KEY, OTHER_KEY, Site } from './site.js';

const ZONE = 'us\u001b[2J\u009b';
const site = new Site();
const cli = (...args) => site.cli(args).ended;
let eu, us;

beforeAll(async () => {
  [eu, us] = await site.start(
    { WITH_NEST: '1', GWYH_ZONE: 'eu', GWYH_TAGS: 'role=api' },
    { WITH_NEST: '1', GWYH_ZONE: ZONE, GWYH_KEYS: `${KEY},${OTHER_KEY}` },
  );
});
afterAll(() => site.close());

it('keygen prints a new key each time', async () => {
  const [plain, json] = await Promise.all([cli('keygen'), cli('keygen', '--json')]);
  expect(plain.stdout + json.values[0].key).toMatch(/^(hex:[0-9a-f]{64})\n(?!\1)hex:[0-9a-f]{64}$/);
});

it.each([
  [['send', '--help'], 0, '--all'],
  [['member'], 2, 'Did you mean members?'],
  [['emit', 'a', '{key:1}'], 2, 'Use JSON'],
  [['members', '--timeout', '5'], 2, 'with a unit'],
  [['members', '--peers', 'tcp://127.0.0.1'], 2, 'uses UDP'],
  [['members', '--cluster', 'other', '--timeout', '300ms'], 3, 'nestjs-gwyh doctor'],
  [['emit', '--json'], 2, '{"error":{'],
  [['members', '--bind', '192.0.2.1:0'], 2, 'no such address'],
  [['emit', 'a', '1', '--zones', 'ue'], 1, 'No member is in ["ue"]'],
  [['send', 'fail'], 1, 'broken\\u009b'],
  [['send', '--all', 'fail'], 1, 'broken\\u009b'],
  [['send', '--all', 'unknown'], 1, 'No matching member serves'],
  [['send', 'repaet'], 1, 'No matching member serves "repaet". Did you mean "repeat"?'],
  [['send', 'fail', '--service', 'shop-api'], 1, 'broken'],
  [['send', 'fail', '--service', 'shop-apy'], 1, 'Did you mean "shop-api"?'],
  [['emit', 'mail', '0', '--service', 'shop-api'], 0, '"shop-api" has handled "mail".'],
  [['send', 'mail'], 1, 'It is an event: use "emit".'],
  [['emit', 'cache.dorp'], 0, 'warning: No member handles "cache.dorp". Did you mean "cache.drop"?'],
  [['emit', 'cache.dorp', '--require-handler'], 1, 'error: No member handles "cache.dorp". Did you mean "cache.drop"?'],
  [['emit', '{ "cmd": "count" }', '--require-handler'], 1, 'It is a request: use "send".'],
])('%j exits with %i', async (args, code, text) => {
  const run = await cli(...args);
  expect([run.code, run.stdout + run.stderr]).toEqual([code, expect.stringContaining(text)]);
});

it("members works in an instance's environment, and escapes remote text", async () => {
  const env = { GWYH_PEERS: '', GWYH_BIND: eu.address, GWYH_ADVERTISE: eu.address, GWYH_ZONE: 'eu' };
  const [plain, json] = await Promise.all([site.cli(['members'], env).ended, cli('members', '--json')]);
  expect(plain.stdout).toMatch(/ eu +up .* role=api\n.* us\\u001b\[2J\\u009b +up/);
  expect(json.values).toMatchObject([[{ id: eu.id }, { id: us.id, zone: ZONE, status: { isReady: true } }]]);
  expect(plain.stdout + json.stdout).toMatch(/^[ -~\n]+$/);
});

it('--env-file supplies the key and the seed, and the environment wins over it', async () => {
  const lines = [`\ufeffGWYH_KEYS="${KEY}"`, `GWYH_PEERS='${eu.address}' # the seed`, 'GWYH_CLUSTER=other', ''];
  writeFileSync(join(inject('app'), 'windows.env'), lines.join('\r\n'));
  const unset = { GWYH_KEYS: undefined, GWYH_PEERS: undefined };
  const args = ['members', '--json', '--env-file', 'windows.env'];
  const [joined, elsewhere] = await Promise.all([
    site.cli(args, { ...unset, GWYH_CLUSTER: 'default' }).ended,
    site.cli([...args, '--timeout', '300ms'], unset).ended,
  ]);
  expect(joined.values).toMatchObject([[{ id: eu.id }, { id: us.id }]]);
  expect(elsewhere.code).toBe(3);
});

it('--env-file names a missing file, whether Node.js or the command reports it', async () => {
  const args = ['members', '--env-file', 'missing.env'];
  const [byNode, byCommand] = await Promise.all([
    cli(...args),
    site.run([process.execPath, '--', 'nestjs-gwyh', ...args]).ended,
  ]);
  expect([byNode.code, byNode.stderr]).toEqual([expect.toBeOneOf([2, 9]), expect.stringContaining('missing.env')]);
  expect([byCommand.code, byCommand.stderr]).toEqual([2, expect.stringMatching(/--env-file.*ENOENT.*missing\.env/)]);
});

it('members names the service, host, process and handlers without configuration', async () => {
  const [plain, json] = await Promise.all([cli('members'), cli('members', '--json')]);
  expect(plain.stdout.replace(/ +/g, ' ')).toContain(` shop-api ${hostname()} ${eu.child.pid} 4.5.6 `);
  expect(json.values[0][0].handlers).toContainEqual({ kind: 'event', pattern: 'mail', queue: 'mailers' });
});

it('emit reaches one member of a queue group', async () => {
  expect((await cli('emit', 'mail', '1')).code).toBe(0);
  await expect.poll(() => [...eu.values, ...us.values].filter(({ mail }) => mail)).toEqual([{ mail: 1 }]);
});

it('emit reaches handlers, and watch shows the matching events', async () => {
  const filtered = site.cli(['watch', 'cache.*', '--json', '--count', '1', '--zone', 'eu']);
  const [all, piped] = [site.cli(['watch']), site.cli(['watch'])];
  for (const watcher of [filtered, all, piped]) await watcher.prints(/Watching/);
  piped.child.stdout.destroy();
  expect(await cli('emit', 'other\u001b', '1')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('No handler'),
  });
  expect((await cli('emit', 'cache.drop', '{"key":"a"}', '--zones', 'eu', '--header', 'by=me')).code).toBe(0);
  const event = { data: { key: 'a' }, headers: { by: 'me' } };
  expect((await filtered.ended).values).toMatchObject([{ pattern: 'cache.drop', ...event }]);
  await expect.poll(() => eu.values).toContainEqual(event);
  expect(us.values).not.toContainEqual(event);
  await all.prints(/other\\u001b {2}1/);
  all.child.kill('SIGINT');
  expect([filtered.code, (await piped.ended).code, (await all.ended).code]).toEqual([0, 0, 130]);
});

it('send prints a stream, the reply of a chosen member, or all replies', async () => {
  expect((await cli('send', '{ "cmd": "count" }', '4')).stdout).toBe('4\n5\n');
  expect((await cli('send', 'zone', '--member', us.id.slice(0, 8))).values).toEqual([ZONE]);
  const { code, values } = await cli('send', '--all', '--json', 'zone');
  expect([code, ...values.map(({ value }) => value).sort()]).toEqual([0, 'eu', ZONE]);
});

it('send accepts a reply above the default size limit', async () => {
  const own = new Site();
  onTestFinished(() => own.close());
  await own.start({ WITH_NEST: '1', GWYH_MAX_MESSAGE_BYTES: '4MiB' });
  const { code, stdout } = await own.cli(['send', 'repeat', '2000000']).ended;
  expect([code, stdout.length]).toEqual([0, 2_000_003]);
});

it('keys shows the fingerprints that the members log', async () => {
  const [, used, spare] = /fingerprint (\w+) \(also accepted: (\w+)/.exec(us.stderr);
  const { code, stdout } = await cli('keys');
  expect(stdout).toContain(`${used}: held by 2 of 2, used by 2\n${spare}: held by 1 of 2, used by 0`);
  expect(code).toBe(0);
});

it('doctor passes a healthy cluster', async () => {
  const { code, stdout } = await cli('doctor');
  expect(stdout).toMatch(/^(OK .*\n){7}\w+ +buffers /);
  expect(code).toBe(0);
});

it('none of these visits caused suspicion or missed events', async () => {
  await delay(4_000);
  expect([...eu.values, ...us.values].filter(({ alarm }) => alarm)).toEqual([]);
});
