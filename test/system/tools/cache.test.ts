import { afterAll, beforeAll, expect, it } from 'vitest';
import { Site } from './site.js';

const KEY = 'price\u001b[2J\u009b';
const site = new Site();
const cli = (...args) => site.cli(['cache', ...args]).ended;
let instances;

beforeAll(async () => {
  instances = await site.start({ CACHED_KEY: KEY }, { CACHED_KEY: KEY }, {});
  for (const each of instances.slice(0, 2)) await each.prints(/"cached"/);
});
afterAll(() => site.close());

it('an operator finds a key, drops it and watches that, and the key stays text', async () => {
  const watch = site.cli(['cache', 'watch', '--count', '1']);
  const [stats, found] = await Promise.all([cli('stats'), cli('find', KEY), watch.prints(/Watching/)]);
  expect(stats.stdout.match(/GwyhCache +current +2 +33\.3% +2 +0 +-\n/g)).toHaveLength(2);
  expect(found.stdout).toMatch(
    /GwyhCache +\d+s +\d+[sm] +"of price\\u001b\[2J\\u009b" \(logged as …\w{6}\) +-\nFound .* on 2 of 2 instances/,
  );
  expect(found.stderr).toContain('with --namespace "eu"');

  const dropped = await cli('invalidate', KEY);
  expect([dropped.code, dropped.stdout]).toEqual([
    0,
    expect.stringMatching(/^2 of 2 instances confirmed .* 2 held it\.\n$/),
  ]);
  expect((await watch.ended).stdout).toMatch(/shop-api .* GwyhCache {2}key {2}"price\\u001b/);
  const after = { caches: [{ entries: 1, hitRatio: 1 / 3 }] };
  expect((await cli('stats', '--json')).values).toMatchObject([[after, after]]);

  const output = [stats, found, dropped, watch].map(({ stdout, stderr }) => stdout + stderr).join('');
  expect(output).toMatch(/^[ -~…\n]+$/);
  expect(output).not.toContain('secret');
});

it.each([[[]], [['a', '--tag', 'b']], [['a', 'b']], [['--tag', 'a', '--tag', 'b']]])(
  'invalidate %j exits with 2',
  async args => {
    expect((await cli('invalidate', ...args)).code).toBe(2);
  },
);
