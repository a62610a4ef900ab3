import { expect, it } from 'vitest';
import { errors, page, screenshots, site, text, unreadableLabels } from '../../system/tools/browser.js';
import { largeShop } from '../../system/tools/shop.js';
import { about, arrows, firstReplica, openDashboard } from '../../system/tools/services-page.js';

it('stays readable at 60 members, where doctor still finds a frozen one', async () => {
  const members = largeShop();
  const [frozen] = members.splice(20, 1);
  const groups = [0, 1, 2].map(group => members.filter((_, i) => i % 3 === group));
  const { child } = (await site.startFleet([...groups, [frozen]])).at(-1);
  await openDashboard();
  await expect.poll(text('#up')).toBe('60');
  site.startTraffic();
  await expect.poll(arrows).toMatchObject({ 'gateway → catalog: catalog.list': about(24) });
  child.kill('SIGSTOP');
  try {
    const { code, stdout } = await site.cli(['doctor']).ended;
    expect([code, stdout]).toEqual([1, expect.stringContaining(`(orders on ${frozen.host})`)]);
    await expect.poll(text('#down')).toBe('1');
    await expect.poll(firstReplica).toMatchObject({ name: frozen.host, state: 'down' });
    await screenshots('services-60');
    await page.click('#to-network');
    await expect.poll(text('#members tr:first-child')).toMatch(new RegExp(`^orders.*${frozen.host.slice(-6)}.*down`));
    await screenshots('network-60');
    expect(await unreadableLabels()).toEqual([]);
  } finally {
    child.kill('SIGKILL');
  }
  expect(errors).toEqual([]);
});
