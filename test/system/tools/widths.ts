import { join } from 'node:path';
import { expect } from 'vitest';
import { DIST, page } from './browser.js';

export const WIDTHS = [375, 768, 1_280];

/** Opens each view of the dashboard at each width, checks its layout, and saves a screenshot. */
export async function expectViewsToFit(name, views = ['services', 'caches', 'network']) {
  for (const width of WIDTHS) {
    await page.setViewportSize({ width, height: 800 });
    for (const view of views) {
      await page.click(`#to-${view}`);
      await page.waitForSelector(`[data-view=${view}]`);
      await expect
        .poll(() => page.evaluate(findLayoutFaults), { message: `${view} at ${width} px`, timeout: 5_000 })
        .toEqual([]);
      await page.screenshot({ path: join(DIST, `screenshots/${name}-${view}-${width}.png`), fullPage: true });
    }
  }
}

/** Runs in the page. */
export function findLayoutFaults() {
  const faults = [];
  if (document.documentElement.scrollWidth > innerWidth) faults.push('The page is wider than the window');
  if (scrollY > 0) faults.push('The page has scrolled');
  for (const panel of document.querySelectorAll('main:not([hidden]) section:not([hidden])')) {
    const name = panel.ariaLabel ?? panel.querySelector('h2').textContent;
    const { width, height } = panel.getBoundingClientRect();
    if (width < (innerWidth > 960 ? 500 : innerWidth - 40) || height < 50)
      faults.push(`${name} has ${width} x ${height} px`);
    if (panel.scrollWidth > width + 1 || panel.scrollHeight > height + 1) faults.push(`${name} is cut off`);
  }
  const range = new Range();
  for (const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT); texts.nextNode();) {
    for (const { 0: word, index } of texts.currentNode.data.matchAll(/\b\w{2,12}\b/g)) {
      range.setStart(texts.currentNode, index);
      range.setEnd(texts.currentNode, index + word.length);
      if (new Set([...range.getClientRects()].map(({ top }) => top)).size > 1) faults.push(`"${word}" is broken`);
    }
  }
  return faults;
}
