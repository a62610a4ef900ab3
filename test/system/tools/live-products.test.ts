import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { launchChromium } from './chromium.js';
import { Site } from './site.js';

const DIST = join(import.meta.dirname, '../../../dist');
const vaseOn = page => () => page.locator('#product-vase td').allTextContents();

it("shows a change on the sample application's page on two instances, and keeps names as text", async () => {
  const site = new Site();
  onTestFinished(() => site.close());
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const demo = site.run([process.execPath, join(DIST, 'sample-app/demo/main.js')]);
  const urls = (await demo.prints(/(?<=Live products: ).+(?=\n)/)).split(' and ');
  const errors = [];
  const [ash, oak] = await Promise.all(
    urls.map(async url => {
      const page = await browser.newPage({ viewport: { width: 680, height: 560 } });
      page.on('pageerror', error => errors.push(error.message));
      page.on('console', message => message.type() === 'error' && errors.push(message.text()));
      await page.goto(url);
      await expect.poll(() => page.locator('tbody tr').count()).toBe(6);
      return page;
    }),
  );
  await expect.poll(() => ash.textContent('#status')).toContain('Connected to ash');
  await expect.poll(() => oak.textContent('#status')).toContain('Connected to oak');

  // A product of its own, because the demo keeps changing the others.
  const name = '<img src=x onerror=alert(1)>';
  const body = JSON.stringify({ name, priceCents: 250 });
  await fetch(`${urls[0]}/products/vase`, { method: 'PUT', headers: { 'content-type': 'application/json' }, body });
  for (const page of [ash, oak]) await expect.poll(vaseOn(page)).toEqual([name, '2.50', 'ash', 'Raise price']);
  await oak.click('#product-vase button');
  for (const page of [ash, oak]) await expect.poll(vaseOn(page)).toEqual([name, '3.50', 'oak', 'Raise price']);
  await oak.emulateMedia({ colorScheme: 'dark' });
  await ash.screenshot({ path: join(DIST, 'screenshots/products-light.png'), fullPage: true });
  await oak.screenshot({ path: join(DIST, 'screenshots/products-dark.png'), fullPage: true });

  await ash.reload();
  await expect.poll(vaseOn(ash)).toEqual([name, '3.50', '', 'Raise price']);
  expect(errors).toEqual([]);
  demo.child.kill('SIGINT');
  expect((await demo.ended).code).toBe(0);
});
