import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { DIST, errors, page, text } from './browser.js';
import { press } from './network-page.js';
import { Site } from './site.js';

// Importing this file starts the demo, which the tests of a file then share.
const site = new Site();
export let demo;

beforeAll(async () => {
  demo = site.run([process.execPath, join(DIST, 'sample-app/demo/main.js')]);
  await demo.prints(/Live products/);
});
afterAll(() => site.close());

export const urlOf = name => demo.prints(new RegExp(`(?<=^${name} .*)http:\\S+`, 'm'));

export async function openMap() {
  await page.goto(await demo.prints(/(?<=Live map: )\S+/));
  await expect.poll(text('#up')).toBe('6');
}

export const select = name => page.locator('#members').getByText(name).click();

/** Presses a member's button, and waits until the action has ended. */
export async function act(name, label) {
  await select(name);
  await press(label);
  await expect.poll(text('#outcome')).toBe('');
}

/** @param prepare gets the page before it loads. */
export async function openProducts(name, prepare = _page => {}) {
  const products = await page.context().browser().newPage();
  onTestFinished(() => products.close());
  products.on('pageerror', error => errors.push(error.message));
  await prepare(products);
  await products.goto(await urlOf(name));
  await expect.poll(() => products.textContent('#status')).toContain(`Connected to ${name}`);
  return products;
}

export async function put(name, id, change) {
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' } };
  const body = JSON.stringify({ name: id, ...change });
  return (await fetch(`${await urlOf(name)}/products/${id}`, { ...request, body })).status;
}

export const priceOn = (products, id) => () => products.textContent(`#product-${id} td:nth-child(2)`);

/** The terminal's lines about an event that did not arrive once, or a cache that was not current. */
export const problems = () => demo.stdout.split('\n').filter(line => /lost|times|cache\.inv|serves/.test(line));
