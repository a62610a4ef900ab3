import { expect, it } from 'vitest';
import { errors, page, site, text } from './browser.js';
import { openDashboard } from './services-page.js';
import { expectViewsToFit } from './widths.js';

const replica = (service, i, traffic) => ({
  service,
  host: `${service}-7d9f8b6c5-x2k4${i}`,
  zone: 'eu-west-1a',
  ...traffic,
});

it('shows requests, a slow and a failing handler, a backlog and a Keyv cache at each width', async () => {
  const failing = { ms: 1, failEvery: 2, error: 'The card was declined.' };
  await site.startFleet([
    [
      replica('gateway', 0, { sends: { 'users.find': 30, 'cards.charge': 10 }, emits: { 'invoice.due': 20 } }),
      ...[2, 2, 300].map((ms, i) => replica('users', i, { serves: { 'users.find': { ms } }, keyv: { reads: 20 } })),
      replica('payments', 0, { serves: { 'cards.charge': failing }, cache: { reads: 20 } }),
      replica('billing', 0, { handles: { 'invoice.due': { ms: 500, queue: 'billing', concurrency: 1 } } }),
    ],
  ]);
  await openDashboard();
  site.startTraffic();
  await expect.poll(text('#requests')).toMatch(/^[34]\d/);
  await expect.poll(text('#boxes [data-key=users] .problems')).toContain('1 slow');
  await expect.poll(text('#boxes [data-key=users] .caches')).toMatch(/^Keyv: \d\d(\.\d)? % hits$/);
  await page.click('#boxes [data-key=billing]');
  await expect.poll(text('#deliveries td:nth-child(2)')).toMatch(/^\d{2,}$/);
  await expectViewsToFit('backlog', ['services']);

  await page.click('#boxes [data-key=payments]');
  await page.click('#to-caches');
  await page.locator('#cache-list').getByText('GwyhKeyvStore').click();
  await page.reload();
  await expect.poll(text('#cache-name')).toBe('GwyhKeyvStore of users');
  await page.click('#to-services');
  await expect.poll(text('#service-name')).toBe('payments');
  await expect.poll(text('#errors p')).toBe('Error: The card was declined.');
  await expectViewsToFit('states');
  expect(errors).toEqual([]);
});
