import { expect } from 'vitest';
import { page, site } from './browser.js';

export const openDashboard = async () =>
  page.goto(await site.cli(['dashboard', '--port', '0', '--timeout', '60s']).prints(/http:\S+/));

/** The rate on each arrow, by its description. */
export async function arrows() {
  const labels = await page.$$eval('#flows p', all => all.map(label => [label.title, label.children[1].textContent]));
  return Object.fromEntries(labels.map(([title, traffic]) => [title, parseFloat(traffic)]));
}

export const about = rate => expect.toSatisfy(shown => Math.abs(shown - rate) <= 0.1 * rate, `within 10 % of ${rate}`);

/** The cells of the first replica of the selected service. */
export async function firstReplica() {
  const cells = page.locator('#replicas tr:first-child td');
  const [, state, , , , latency] = await cells.allTextContents();
  return { name: (await cells.first().getAttribute('title')).split('\n')[0], state, ms: parseFloat(latency) };
}
