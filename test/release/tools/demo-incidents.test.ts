// These tests have a demo of their own, because three pauses of one instance are rightly a problem.
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { DIST, errors, page, text } from '../../system/tools/browser.js';
import { act, demo, openMap, openProducts, priceOn, problems, put, select } from '../../system/tools/demo.js';
import { column } from '../../system/tools/network-page.js';
import { expectViewsToFit, WIDTHS } from '../../system/tools/widths.js';

const NAMES = ['ash', 'birch', 'cedar', 'elm', 'fir', 'oak'];
const WARNINGS = `#alert:not(:empty), #partition:not(:empty), #missed-events:not(:empty), :is(#suspect, #down, #missed, #given-up).raised,
  main:not([hidden]) :is([data-level=warn], [data-level=fail], td[data-state]:not([data-state=up]))`;

/** What is drawn in amber or red, in any view. */
async function warnings() {
  const found = [];
  for (const view of ['services', 'caches', 'network']) {
    await page.click(`#to-${view}`);
    await page.waitForSelector(`[data-view=${view}]`);
    found.push(...(await page.locator(WARNINGS).allTextContents()));
  }
  return found;
}

async function photograph(products, name) {
  for (const width of WIDTHS) {
    await products.setViewportSize({ width, height: 640 });
    await products.screenshot({ path: join(DIST, `screenshots/${name}-products-${width}.png`) });
  }
}

const printsNext = pattern => {
  const printed = demo.stdout.length;
  return expect.poll(() => demo.stdout.slice(printed)).toMatch(pattern);
};

const agree = ([emitted, finished]) => emitted > 0 && Math.abs(finished - emitted) <= 0.03 * emitted;

it('shows as many events finished as emitted', async () => {
  await openMap();
  await page.click('#to-services');
  await delay(12_000);
  const figures = page.locator('[data-chart=finishedPerSecond] b');
  await expect.poll(async () => (await figures.allTextContents()).map(parseFloat)).toSatisfy(agree);
});

it(
  'says what an instance has missed in a pause of 40 s, and then ends without a warning',
  { timeout: 240_000 },
  async () => {
    await put('ash', 'sofa', { priceCents: 0 });
    await openMap();
    const ash = await openProducts('ash');
    await act('ash', 'Pause');
    const pause = delay(40_000);
    await ash.click('#product-sofa button');
    for (const name of NAMES.slice(1)) {
      await put(name, 'sofa', { priceCents: 500 });
      await delay(4_000);
    }
    expect(await warnings()).not.toEqual([]);
    await expectViewsToFit('paused');
    await photograph(ash, 'paused');
    await pause;

    await act('ash', 'Resume');
    await expect.poll(text('#missed-events')).toMatch(/^Missed: ash .* missed events, last at .*\d\d:\d\d.*: they /);
    await expectViewsToFit('resumed');
    await expect.poll(warnings).toEqual([]);
    expect(Number(await page.textContent('#missed'))).toBeGreaterThan(0);
    expect(await priceOn(ash, 'sofa')()).toBe('5.00');
    await expectViewsToFit('recovered');
    await photograph(ash, 'recovered');
    expect([problems(), errors]).toEqual([[], []]);
  },
);

it('keeps the name and a button of a restarting instance', async () => {
  await openMap();
  await select('elm');
  await page.evaluate(() => {
    const seen = (globalThis.seen = new Set());
    new MutationObserver(() => {
      for (const cell of document.querySelectorAll('#members td:first-child')) seen.add(cell.textContent);
      if (document.querySelector('#actions button') === null) seen.add('no button');
    }).observe(document.body, { subtree: true, childList: true });
  });
  for (let i = 0; i < 3; i++) await act('elm', 'Restart');
  expect(await page.evaluate('[...seen].sort()')).toEqual(NAMES);
});

it('goes on when all six are killed and restarted, and ends without a warning', { timeout: 300_000 }, async () => {
  await openMap();
  const oak = await openProducts('oak');
  process.kill(Number(await demo.prints(/(?<=^oak +ap +)\d+/m)), 'SIGKILL');
  await demo.prints(/Homie oak died \(SIGKILL\)/);
  for (const name of NAMES.slice(0, -1)) await act(name, 'Kill');
  await expect.poll(text('#up')).toBe('0');
  await expectViewsToFit('killed');
  await photograph(oak, 'killed');

  await act('oak', 'Restart');
  await printsNext(/^oak: .* 0 of 0$/m);
  expect((await column(1)).toSorted()).toEqual(NAMES);
  await expectViewsToFit('alone');
  for (const name of NAMES.slice(0, -1)) await act(name, 'Restart');
  await printsNext(/5 of 5/);
  await expect.poll(() => column(3)).toEqual(Array(6).fill('up'));
  await expect.poll(warnings).toEqual([]);
  await expectViewsToFit('restarted');
  await photograph(oak, 'restarted');
  expect([problems(), errors]).toEqual([[], []]);
});
