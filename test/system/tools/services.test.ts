import { expect, it } from 'vitest';
import { cutOffTexts, errors, page, screenshots, site, text } from './browser.js';
import { HTML, smallShop } from './shop.js';
import { about, arrows, firstReplica, openDashboard } from './services-page.js';

const eventRate = async () => parseFloat(await page.textContent('#events'));

/** The current values above the charts of the selected cache. */
const cacheFigures = async () => (await page.locator('#cache-charts b:not(:empty)').allTextContents()).map(parseFloat);

it('shows the traffic and caches of ten processes, and a slow, a flushing and a killed replica one click away', async () => {
  const members = smallShop(HTML, `${HTML} \u001b[2J\u202e${'😀'.repeat(200)}`);
  const processes = await site.startFleet(members.map(member => [member]));
  site.startTraffic();
  await openDashboard();
  await expect.poll(arrows).toEqual({
    'gateway → orders: orders.create': about(30),
    'gateway → users: users.find': about(60),
    'orders → users: users.find': about(15),
    [`orders → ${HTML}: order.created`]: about(30),
  });
  await expect.poll(text('#flows .failing')).toMatch(/ms(9|10)(\.\d)? % errors$/);
  expect(await page.locator('#arrows path').count()).toBe(4);
  expect(await page.textContent('#service-name')).toBe(HTML);
  const error = `Error: ${HTML} \\u001b[2J\\u202e${'😀'.repeat(133)}…`;
  expect(await page.textContent('#errors p')).toBe(error);
  expect(await page.locator('img').count()).toBe(0);
  expect(await (await fetch(`${page.url()}snapshot`)).text()).not.toContain('private');

  await expect
    .poll(() => page.locator('#boxes [data-key=orders] .problems > *').allTextContents())
    .toEqual(['loses order.created (failed)', '1 slow']);
  await page.click('#boxes [data-key=orders]');
  await expect
    .poll(firstReplica)
    .toEqual({ name: members[5].host, state: 'slow', ms: expect.toSatisfy(ms => ms >= 200) });
  await expect.poll(() => page.getAttribute('#charts .curve', 'd')).toMatch(/^M[\d. ]+L/);
  await screenshots('services-10');

  // The 12 invalidations a second count only while their pattern is listed.
  await expect.poll(eventRate).toEqual(about(30));
  await page.check('#internal');
  await expect.poll(arrows).toMatchObject({ [`orders → ${HTML}: channel:gwyh.cache, order.created`]: about(42) });
  await expect.poll(eventRate).toEqual(about(42));
  await page.uncheck('#internal');

  await expect.poll(text('#boxes [data-key=orders] .caches')).toBe('cache: 90 % hits');
  await page.click('#cache-links a');
  await expect.poll(text('#cache-name')).toBe('GwyhCache of orders');
  await expect.poll(cacheFigures).toEqual([90, about(30), about(12), about(12), expect.any(Number)]);
  expect(await page.getAttribute('#cache-charts .curve', 'd')).toMatch(/^M[\d. ]+L/);
  for (let flushes = 1; flushes <= 3; flushes++) {
    processes[6].child.kill('SIGUSR2');
    await processes[6].prints(new RegExp(`^stepped ${flushes}`, 'm'));
  }

  const [plain, json] = await Promise.all(
    [[], ['--json']].map(flags => site.cli(['services', '--window', '4s', ...flags]).ended),
  );
  expect(plain.stdout).toMatch(new RegExp(`^orders +${members[5].host} +slow`, 'm'));
  expect(plain.stdout).toMatch(/ handles order.created +billing +\d\d +\d+(\.\d)?% +\d+ms/);
  expect(plain.stdout).toContain(`  ${error}\n`);
  expect(plain.stdout).toMatch(/^orders .*cache keeps flushing on 1 replica/m);
  expect(plain.stdout).toMatch(new RegExp(`^orders +${members[6].host} +cache keeps flushing`, 'm'));
  expect(Number(/^orders +\d\/3 +\S+ +(\S+)/m.exec(plain.stdout)[1])).toEqual(about(45));
  expect(json.values[0].caches[0]).toMatchObject({ service: 'orders', figures: { loadsPerSecond: about(30) } });
  expect(json.values[0].services.find(({ name }) => name === 'users').handled.perSecond).toEqual(about(75));

  processes[2].child.kill('SIGKILL');
  await expect.poll(text('#cache-replicas tr')).toMatch(/cache keeps flushing.* freeze.* s ago: freeze, \d+ dropped$/s);
  await page.locator('#cache-list tr').last().click();
  expect(await page.textContent('#cache-name')).toBe(`GwyhCache of ${HTML}`);
  expect(await page.locator('img').count()).toBe(0);
  await page.locator('#cache-list tr').first().click();
  await screenshots('caches-10');
  const size = page.viewportSize();
  await page.setViewportSize({ width: 1_024, height: 768 });
  await expect.poll(text('#cache-replicas tr:last-child')).toContain('cache partitioned');
  await expect.poll(text('#partition')).toContain(`Crashed or cut off: ${members[2].host}`);
  expect(await cutOffTexts()).toEqual([]);
  await page.setViewportSize(size);

  await page.click('#to-services');
  for (const problem of ['cache keeps flushing on 1 replica', 'cache partitioned on 3 replicas'])
    await expect.poll(text('#boxes [data-key=orders] .problems')).toContain(problem);
  await expect.poll(text('#boxes [data-key=users] .problems')).toContain('1 down');
  await page.click('#boxes [data-key=users]');
  await expect.poll(firstReplica).toMatchObject({ name: members[2].host, state: 'down' });
  expect(await page.textContent('#boxes [data-key=users] .health')).toBe('2 of 3 healthy');
  expect(await page.textContent('#service-list tr:last-child td')).toBe('gateway');
  await page.click('#to-network');
  await screenshots('network-10');
  expect(errors).toEqual([]);
});
