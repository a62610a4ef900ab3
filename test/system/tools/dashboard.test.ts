import { expect, it } from 'vitest';
import { errors, page, screenshots, site, text } from './browser.js';
import { column, drawn, open, press, zoom } from './network-page.js';

it('shows six processes, their events, a probe and a crash, and keeps remote text as text', async () => {
  const html = '<img src=x onerror=alert(1)>';
  const zones = ['eu', 'eu', 'eu', 'us', 'us', html];
  const instances = await site.start(...zones.map(GWYH_ZONE => ({ GWYH_ZONE, LISTENS: '1' })));
  const dashboard = site.cli(['dashboard', '--port', '0']);
  await open(dashboard.prints(/http:\S+/));
  await expect.poll(() => column(5)).toEqual(Array(6).fill('0'));
  await expect.poll(() => drawn('.up')).toBe(6);
  await expect.poll(() => column(2)).toContain(html);
  expect(await page.locator('img, #actions button').count()).toBe(0);

  for (const id of ['#within-zones', '#across-zones']) await expect.poll(text(id)).toMatch(/^[1-9][\d.]* k?B$/);
  // The member that is alone in its zone sends nothing within it.
  await expect
    .poll(async () => [(await column(7))[0], (await column(8))[0]])
    .toEqual(['0 B', expect.stringMatching(/^[1-9]/)]);

  const emitting = site.cli(['emit', 'a', '"private payload"']);
  await expect.poll(() => column(5)).not.toContain('0');
  await emitting.ended;
  expect(await (await fetch(`${page.url().split('#')[0]}snapshot`)).text()).not.toContain('private');

  await page.focus('#filter');
  for (const key of ['Tab', 'Home', 'ArrowDown', 'Tab', 'Enter']) await page.keyboard.press(key);
  await expect.poll(text('#probe')).toContain(`from ${(await column(1))[1]} reached 5 of 5`);
  await expect.poll(() => drawn('.probe')).toBeGreaterThanOrEqual(5);
  await expect.poll(() => page.textContent('#links')).toMatch(/sent[\d.]+ ms[\d.]+ %/);
  expect(instances.flatMap(({ values }) => values).filter(({ alarm }) => alarm)).toEqual([]);

  instances[0].child.kill('SIGKILL');
  await expect.poll(text(`[data-key="${instances[0].id}"] [data-state]`)).toBe('down');
  await expect.poll(() => drawn('.down')).toBe(1);
  expect((await column(3))[0]).toBe('down');
  await screenshots('crash');

  // A newcomer neither resets the view nor counts as missed by the earlier probe.
  await press('Zoom in');
  const [zoomed, summary] = [await zoom(), await page.textContent('#probe')];
  await site.start({ GWYH_PEERS: instances[1].address, GWYH_SERVICE: 'other' });
  await expect.poll(text('#up')).toBe('6');
  expect([await zoom(), await page.textContent('#probe')]).toEqual([zoomed, summary]);
  expect(errors).toEqual([]);

  dashboard.child.kill('SIGINT');
  expect((await dashboard.ended).code).toBe(130);
  await expect.poll(text('#alert')).toContain('does not answer');
});

it('the dashboard and "cache stats" show a finding of verify', async () => {
  await site.start({});
  const program = `import { GwyhNode } from 'nestjs-gwyh';
    import { GwyhCache } from 'nestjs-gwyh/cache';
    const node = new GwyhNode({ service: 'catalog' });
    await node.ready();
    const cache = new GwyhCache(node, { verify: 1, logger: console });
    for (const value of [undefined, 1, 1, 2]) await cache.wrap('price:7', () => value);`;
  await site.run([process.execPath, '--input-type=module', '-e', program]).prints(/"price:7" differs/);
  const { stdout } = await site.cli(['cache', 'stats']).ended;
  expect(stdout).toMatch(/CHECKS +FINDINGS +UNCACHED\n.* 2 +1 +1 undefined\n/);
  expect(stdout).toMatch(/PREFIX +MATCHED +EXPLAINED +WRONG +UNCOMPARED\ncatalog +price +1 +0 +1 +0\n/);
  await page.goto(await site.cli(['dashboard', '--port', '0']).prints(/http:\S+/));
  await page.click('#to-caches');
  await expect.poll(text('#cache-checks')).toBe('1 finding in 2 checks');
  await expect.poll(text('#cache-replicas tr')).toContain('wrong cache entries');
});

it('the dashboard and "cache stats" show fetches and unshared loads, which are no problem', async () => {
  await site.start({});
  const program = `import { setTimeout as sleep } from 'node:timers/promises';
    import { GwyhNode } from 'nestjs-gwyh';
    import { GwyhCache } from 'nestjs-gwyh/cache';
    const nodes = ['blog', 'blog', 'blog', 'catalog', 'catalog'].map(service => new GwyhNode({ service }));
    const caches = nodes.map(node => new GwyhCache(node, { distribute: true }));
    for (const node of nodes) await node.ready();
    for (let i = 0; ; i++) {
      for (const cache of caches) await cache.wrap('price:' + i, () => i);
      await caches[0].wrap('rule:' + i, () => new (class Rule { id = i })());
      if (caches[2].stats().fetches === 5) console.log('fetching');
      await sleep(50);
    }`;
  await site.run([process.execPath, '--input-type=module', '-e', program]).prints(/fetching/);
  const [stats, ...others] = await Promise.all(
    [['cache', 'stats'], ['services'], ['doctor']].map(args => site.cli(args).ended),
  );
  expect(stats.stdout).toMatch(/FETCHES +UNSHARED\n[^]* \d+ class/);
  for (const { stdout } of others) expect(stdout).not.toContain('fetch');
  expect(others.map(({ code }) => code)).toEqual([0, 0]);
  await page.goto(await site.cli(['dashboard', '--port', '0']).prints(/http:\S+/));
  await page.click('#to-caches');
  await expect.poll(text('#cache-unshared')).toMatch(/^Unshared loads: .*\d class/);
  await expect.poll(text('[data-chart="loadsPerSecond"]')).toMatch(/[1-9][\d.]* fetched/);
  await screenshots('distribute');
});
