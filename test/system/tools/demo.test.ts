// Most tests have a product of their own, because the demo keeps changing the others.
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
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
  await ash.click('#product-bowl button');
  expect(await ash.textContent('#error')).toBe('bowl: this is the highest price.');

  await oak.reload();
  await expect.poll(vaseOn(oak)).toEqual([name, '3.50', '', 'Raise price']);
  for (const width of WIDTHS) {
    await ash.setViewportSize({ width, height: 640 });
    await ash.screenshot({ path: join(DIST, `screenshots/products-${width}.png`), fullPage: true });
    expect(await ash.evaluate(findLayoutFaults)).toEqual([]);
  }
  expect(errors).toEqual([]);
});

it('raises a price once for a click that comes before the answer to the last, and reports no error', async () => {
  await put('ash', 'bench', { priceCents: 100 });
  const ash = await openProducts('ash');
  const clicked = Promise.withResolvers();
  let requests = 0;
  await ash.route('**/products/bench', async route => {
    requests++;
    await clicked.promise;
    await route.continue();
  });
  await ash.dblclick('#product-bench button');
  clicked.resolve();
  await expect.poll(priceOn(ash, 'bench')).toBe('2.00');
  await expect.poll(() => ash.textContent('#error')).toBe('');
  expect(requests).toBe(1);
});

it('refuses a price beyond the limit, and the demo goes on with prices at the limit', async () => {
  for (const priceCents of [2 ** 53 - 1, 100_000_001]) expect(await put('ash', 'lamp', { priceCents })).toBe(400);
  expect(await put('ash', 'lamp', { priceCents: 1, revision: 'first' })).toBe(400);
  expect(await put('ash', 'lamp', { name: '  ', priceCents: 1 })).toBe(400);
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
  await expect.poll(() => ash.textContent('#error')).toMatch(/^sofa: the instance has not answered yet/);
  await expect.poll(() => ash.textContent('#status')).toContain('may be outdated');
  expect(await ash.isDisabled('#product-lamp button')).toBe(true);
  expect(await page.textContent('#outcome')).toBe('');

  await act('ash', 'Resume');
  await expect
    .poll(() => ash.textContent('#error'))
    .toBe('sofa: the price was not changed. The product has changed in the meantime.');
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

  await oak.route('**/products/lamp', route => route.abort());
  await put('ash', 'lamp', { priceCents: 100 });
  await expect.poll(async () => Number(await priceOn(oak, 'lamp')())).toBeLessThan(100);
  await oak.click('#product-lamp button');
  await expect.poll(() => oak.textContent('#error')).toBe('lamp: the change was not confirmed. Check the price.');
  await press('Kill');
  await expect.poll(text('#actions')).toBe('Restart');
  expect(await page.locator('.details:focus-within').count()).toBe(1);
  await put('ash', 'mat', { priceCents: 700 });
  await act('oak', 'Restart');
  await expect.poll(priceOn(oak, 'mat')).toBe('7.00');
  expect(await oak.textContent('#status')).toContain('Connected to oak');
  expect(await oak.textContent('#error')).toBe('');
  await expect.poll(() => column(3)).toEqual(Array(6).fill('up'));
  expect(await page.textContent('#probe')).toBe(probe);
  expect([problems(), errors]).toEqual([[], []]);
});

it('opens without the final slash, keeps the choice of internal patterns, and refuses legibly on a phone', async () => {
  const url = await demo.prints(/(?<=Live map: )\S+/);
  await page.goto(`${url.slice(0, -1)}#services`);
  await page.check('#internal');
  await page.reload();
  await expect.poll(text('#patterns')).toContain('channel:gwyh.cache');
  expect(await page.isChecked('#internal')).toBe(true);

  const phone = await page
    .context()
    .browser()
    .newPage({ viewport: { width: 375, height: 640 }, isMobile: true });
  onTestFinished(() => phone.close());
  await phone.goto(new URL(url).origin);
  await phone.screenshot({ path: join(DIST, 'screenshots/refusal-375.png') });
  expect(await phone.textContent('body')).toContain('Open the whole address');
  expect(await phone.evaluate('innerWidth')).toBe(375);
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
