import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject, it, onTestFinished } from 'vitest';
import { Site } from '../../system/tools/site.js';

function createSite() {
  const site = new Site();
  onTestFinished(() => site.close());
  return site;
}

it('invalidate exits with 1 if an instance is frozen', async () => {
  const site = createSite();
  const instances = await site.start({ CACHED_KEY: 'price' }, { CACHED_KEY: 'price' }, {});
  for (const each of instances.slice(0, 2)) await each.prints(/"cached"/);
  instances[1].child.kill('SIGSTOP');
  onTestFinished(() => void instances[1].child.kill('SIGCONT'));
  const { code, values } = await site.cli([
    'cache',
    'invalidate',
    'price',
    '--namespace',
    'eu',
    '--timeout',
    '5s',
    '--json',
  ]).ended;
  expect([code, values]).toMatchObject([1, [{ ok: false, confirmed: 1, held: 1 }]]);
});

it('invalidate exits with 1 if no instance has a cache', async () => {
  const site = createSite();
  await site.start({});
  const { code, stderr } = await site.cli(['cache', 'invalidate', 'a']).ended;
  expect([code, stderr]).toEqual([1, expect.stringContaining('No instance of this cluster has')]);
});

it('commands that only ask do not make a lone instance ready', async () => {
  const site = createSite();
  const [lone] = await site.start({ WITH_NEST: '1' });
  for (const args of [['members'], ['keys'], ['doctor'], ['send', 'zone']]) {
    expect((await site.cli(args).ended).code).toBe(0);
  }
  expect(lone.stdout).not.toContain('became ready');
  await site.cli(['emit', 'a']).ended;
  await lone.prints(/became ready/);
});

it('watch stays responsive while its terminal is paused', async () => {
  const site = createSite();
  const instances = await site.start({ WITH_NEST: '1' }, { WITH_NEST: '1' });
  const command = `exec ${join(inject('app'), 'nestjs-gwyh')} watch paused --count 2`;
  const terminal = site.run(['script', '-qec', command, '/dev/null']);
  await terminal.prints(/Watching/);
  terminal.child.stdin.write('\u0013');
  await site.cli(['emit', 'paused', '"first"']).ended;
  // Longer than it takes to suspect a stalled member.
  await delay(6_000);
  const whilePaused = terminal.stdout;
  terminal.child.stdin.write('\u0011');
  await site.cli(['emit', 'paused', '"second"']).ended;
  expect(whilePaused).not.toContain('first');
  expect(instances.flatMap(({ values }) => values).filter(({ alarm }) => alarm)).toEqual([]);
  expect(await terminal.ended).toMatchObject({ code: 0, stdout: expect.stringMatching(/first.*second/s) });
});
