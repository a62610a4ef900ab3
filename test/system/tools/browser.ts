import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest';
import { launchChromium } from './chromium.js';
import { Site } from './site.js';

// Importing this file gives each test a page and a site.
export const DIST = join(import.meta.dirname, '../../../dist');
export let page, site, errors;
let browser;

beforeAll(async () => {
  browser = await launchChromium();
});
afterAll(() => browser.close());

beforeEach(async () => {
  site = new Site();
  errors = [];
  page = await browser.newPage({ viewport: { width: 1360, height: 800 } });
  page.on('pageerror', error => errors.push(error.message));
  page.on('console', message => ['error', 'warning'].includes(message.type()) && errors.push(message.text()));
});
afterEach(async () => {
  await page.close();
  await site.close();
});

export const text = selector => () => page.textContent(selector);

export async function screenshots(name) {
  for (const colorScheme of ['light', 'dark']) {
    await page.emulateMedia({ colorScheme });
    await page.waitForTimeout(700);
    await page.screenshot({ path: join(DIST, `screenshots/${name}-${colorScheme}.png`) });
  }
}

/** The labels of the network map that touch another member or label, or are too small to read. */
export function unreadableLabels() {
  return page.evaluate(() => {
    const { cy } = document.getElementById('map')['_cyreg'];
    const boxes = cy.$('.member').map(node => [node, node.renderedBoundingBox({ includeOverlays: false })]);
    // oxlint-disable-next-line unicorn/consistent-function-scoping -- runs in the page
    const touch = (a, b) =>
      Math.min(a.x2, b.x2) - Math.max(a.x1, b.x1) > 4 && Math.min(a.y2, b.y2) - Math.max(a.y1, b.y1) > 4;
    return boxes
      .filter(
        ([node, box]) =>
          parseFloat(node.renderedStyle('font-size')) < 8.5 ||
          boxes.some(([other, its]) => other !== node && touch(box, its)),
      )
      .map(([node]) => node.data('label'));
  });
}

/** The problems and errors whose text does not fit their element, or whose element is wider than its panel. */
export function cutOffTexts() {
  return page.$$eval(
    '#boxes button, #boxes .problems > *, #service-list td, #service-problems li, #errors li, #deliveries td, [data-view=caches] td, .scroll',
    all =>
      all
        .filter(
          each =>
            each.scrollWidth > each.clientWidth + 1 ||
            (!each.matches('.scroll') && each.scrollHeight > each.clientHeight + 1),
        )
        .map(each => each.textContent),
  );
}
