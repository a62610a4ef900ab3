// Most tests have a product of their own, because the demo keeps changing the others.
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DIST, errors, page, text } from './browser.js';
import { act, demo, openMap, openProducts, priceOn, problems, put, select } from './demo.js';
import { column, press } from './network-page.js';
import { findLayoutFaults, WIDTHS } from './widths.js';

const vaseOn = products => () => products.locator('#product-vase td').allTextContents();

it('shows a change on two instances and at each width, keeps names as text, and ignores a change that is late', async () => {
  const changes = [];
  let socket;
  const ash = await openProducts('ash', products =>
    products.routeWebSocket(/socket\.io/, route => {
      socket = route;
      route.connectToServer().onMessage(message => {
        if (message.includes('vase')) changes.push(message);
        route.send(message);
      });
    }),
  );
  const oak = await openProducts('oak');
  const name = '<img src=x onerror=alert(1)>';
  await put('ash', 'vase', { name, priceCents: 250 });
  for (const each of [ash, oak]) await expect.poll(vaseOn(each)).toEqual([name, '2.50', 'ash', 'Raise price']);
  await oak.click('#product-vase button');
  for (const each of [ash, oak]) await expect.poll(vaseOn(each)).toEqual([name, '3.50', 'oak', 'Raise price']);

  socket.send(changes[0]);
  await put('ash', 'bowl', { priceCents: 100_000_000 });
  await expect.poll(priceOn(ash, 'bowl')).toBe('1000000.00');
  expect(await priceOn(ash, 'vase')()).toBe('3.50');

  await oak.reload();
  await expect.poll(vaseOn(oak)).toEqual([name, '3.50', '', 'Raise price']);
  for (const width of WIDTHS) {
    await ash.setViewportSize({ width, height: 640 });
    await ash.screenshot({ path: join(DIST, `screenshots/products-${width}.png`), fullPage: true });
    expect(await ash.evaluate(findLayoutFaults)).toEqual([]);
  }
  expect(errors).toEqual([]);
});

it('refuses a price beyond the limit, and the demo goes on with prices at the limit', async () => {
  for (const priceCents of [2 ** 53 - 1, 100_000_001]) expect(await put('ash', 'lamp', { priceCents })).toBe(400);
  expect(await put('ash', 'lamp', { priceCents: 1, revision: 'first' })).toBe(400);
  for (const id of ['chair', 'desk', 'lamp', 'shelf', 'stool', 'table'])
    expect(await put('ash', id, { priceCents: 100_000_000 })).toBe(200);
  const printed = demo.stdout.length;
  await expect.poll(() => demo.stdout.slice(printed)).toMatch(/5 of 5[^]*5 of 5/);
});

it('lets one of six instances change a revision that all have read', async () => {
  await put('ash', 'rug', { priceCents: 100 });
  const names = ['ash', 'birch', 'cedar', 'elm', 'fir', 'oak'];
  const statuses = await Promise.all(names.map(name => put(name, 'rug', { priceCents: 200, revision: 1 })));
  expect(statuses.toSorted()).toEqual([200, 409, 409, 409, 409, 409]);
});

it("refuses a click on a paused instance's outdated price, and shows the current one after the pause", async () => {
  await put('ash', 'sofa', { priceCents: 10_500 });
  await openMap();
  const [ash, oak] = [await openProducts('ash'), await openProducts('oak')];
  await select('ash');
  // Slow enough for Resume to take the place of Pause.
  await page.locator('#actions button').first().hover();
  for (const clickCount of [1, 2]) {
    await page.mouse.down({ clickCount });
    await page.mouse.up({ clickCount });
    await expect.poll(text('#actions')).toContain('Resume');
  }
  await put('birch', 'sofa', { priceCents: 11_000 });
  await put('oak', 'sofa', { priceCents: 11_600 });
  await ash.click('#product-sofa button');
  await expect.poll(() => ash.textContent('#status')).toContain('may be outdated');
  expect(await page.textContent('#outcome')).toBe('');

  await act('ash', 'Resume');
  await expect
    .poll(() => ash.textContent('#error'))
    .toBe('The price was not changed. The product has changed in the meantime.');
  for (const each of [ash, oak]) await expect.poll(priceOn(each, 'sofa')).toBe('116.00');
  await ash.click('#product-sofa button');
  for (const each of [ash, oak]) await expect.poll(priceOn(each, 'sofa')).toBe('117.00');
  expect(await ash.textContent('#error')).toBe('');
  expect([problems(), errors]).toEqual([[], []]);
});

it("keeps a probe's result, the selection, the focus and an open page through a kill and a restart", async () => {
  await openMap();
  const oak = await openProducts('oak');
  await select('elm');
  await press('Change product');
  await select('oak');
  await expect.poll(text('#probe')).toMatch(/^At .*\d\d:\d\d.*, a probe from elm reached 5 of 5/);
  const probe = await page.textContent('#probe');
  expect(await page.textContent('#outcome')).toBe('');
  await select('elm');
  expect(await page.textContent('#outcome')).toContain('5 of 5 others');
  await select('oak');
  await page.reload();
  await expect.poll(text('#name')).toBe('oak');

  await press('Kill');
  await expect.poll(text('#actions')).toBe('Restart');
  expect(await page.locator('.details:focus-within').count()).toBe(1);
  await put('ash', 'mat', { priceCents: 700 });
  await act('oak', 'Restart');
  await expect.poll(priceOn(oak, 'mat')).toBe('7.00');
  expect(await oak.textContent('#status')).toContain('Connected to oak');
  await expect.poll(() => column(3)).toEqual(Array(6).fill('up'));
  expect(await page.textContent('#probe')).toBe(probe);
  expect([problems(), errors]).toEqual([[], []]);
});

// Must be the last, because it ends the demo.
it('counts no killed instance as up, and says when the demo has ended', async () => {
  await openMap();
  for (const name of await column(1)) await act(name, 'Kill');
  await expect.poll(text('#up'), { timeout: 10_000 }).toBe('0');
  expect([problems(), errors]).toEqual([[], []]);
  demo.child.kill('SIGINT');
  expect((await demo.ended).code).toBe(0);
  await press('Restart');
  await expect.poll(text('#outcome')).toBe('"Restart" got no answer. The dashboard process may have ended.');
});
