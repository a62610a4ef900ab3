import { execSync } from 'node:child_process';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { installVersions, packageDirectory } from '../compat/installations.mjs';
import { Site } from './site.js';

const DIST = join(import.meta.dirname, '../../../dist');
let browser, page, site, errors;

beforeAll(async () => {
  browser = await chromium.launch({
    executablePath: process.env.CHROMIUM ?? execSync('command -v chromium', { encoding: 'utf8' }).trim(),
    args: [
      '--disable-gpu',
      '--disable-quic',
      '--no-first-run',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
    ],
  });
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

const text = selector => () => page.textContent(selector);
const column = n => page.locator(`#members td:nth-child(${n})`).allTextContents();
const press = name => page.getByRole('button', { name }).press('Enter');
/** How many elements of the graph match. */
const drawn = selector => page.evaluate(`document.getElementById('map')._cyreg.cy.$('${selector}').length`);
const zoom = () => page.evaluate(`document.getElementById('map')._cyreg.cy.zoom()`);

async function screenshots(name) {
  for (const colorScheme of ['light', 'dark']) {
    await page.emulateMedia({ colorScheme });
    await page.waitForTimeout(700);
    await page.screenshot({ path: join(DIST, `screenshots/${name}-${colorScheme}.png`) });
  }
}

it('shows six processes, their events, a probe and a crash, and keeps remote text as text', async () => {
  const html = '<img src=x onerror=alert(1)>';
  const instances = await site.start(...['eu', 'eu', 'eu', 'us', 'us', html].map(GWYH_ZONE => ({ GWYH_ZONE })));
  const dashboard = site.cli(['dashboard', '--port', '0']);
  await page.goto(await dashboard.prints(/http:\S+/));
  await expect.poll(() => column(5)).toEqual(Array(6).fill('0'));
  expect(await drawn('.up')).toBe(6);
  expect(await column(2)).toContain(html);
  expect(await page.locator('img, #actions button').count()).toBe(0);

  const emitting = site.cli(['emit', 'a', '"private payload"']);
  await expect.poll(() => column(5)).not.toContain('0');
  await emitting.ended;
  expect(await (await fetch(`${page.url()}snapshot`)).text()).not.toContain('private');

  await page.focus('#filter');
  for (const key of ['Tab', 'Home', 'ArrowDown', 'Tab', 'Enter']) await page.keyboard.press(key);
  await expect.poll(text('#probe')).toContain(`from ${(await column(1))[1]} reached 5 of 5`);
  expect(await drawn('.probe')).toBeGreaterThanOrEqual(5);
  expect(await page.textContent('#links')).toMatch(/sent[\d.]+ ms[\d.]+ %/);
  expect(instances.flatMap(({ values }) => values).filter(({ alarm }) => alarm)).toEqual([]);

  instances[0].child.kill('SIGKILL');
  await expect.poll(text(`[data-key="${instances[0].id}"] [data-state]`)).toBe('down');
  expect(await drawn('.down')).toBe(1);
  await screenshots('crash');

  // A newcomer neither resets the view nor counts as missed by the earlier probe.
  await press('Zoom in');
  const [zoomed, summary] = [await zoom(), await page.textContent('#probe')];
  await site.start({ GWYH_PEERS: instances[1].address });
  await expect.poll(text('#up')).toBe('6');
  expect([await zoom(), await page.textContent('#probe')]).toEqual([zoomed, summary]);
  expect(errors).toEqual([]);

  dashboard.child.kill('SIGINT');
  expect((await dashboard.ended).code).toBe(130);
  await expect.poll(text('#alert')).toContain('does not answer');
});

it('lets the demo change a product, and pause, kill and restart an instance', async () => {
  const demo = site.run([process.execPath, join(DIST, 'sample-app/demo/main.js')]);
  await page.goto(await demo.prints(/(?<=Live map: )\S+/));
  await page.locator('#members').getByText('ash').click();
  await press('Change product');
  await expect.poll(text('#outcome')).toContain('5 of 5 others');
  await expect.poll(text('#probe')).toContain('reached 5 of 5');
  await expect.poll(() => column(5)).not.toContain('–');
  expect(await page.locator('#links tr').count()).toBe(5);
  await screenshots('demo');
  for (const [button, up] of Object.entries({ Pause: '5', Resume: '6', Kill: '5', Restart: '6' })) {
    await press(button);
    await expect.poll(text('#up')).toBe(up);
  }
  await expect.poll(() => column(3)).toEqual(Array(6).fill('up'));
  expect(errors).toEqual([]);
  await press('Pause');
  await expect.poll(text('#actions')).toContain('Resume');
  demo.child.kill('SIGINT');
  expect((await demo.ended).code).toBe(0);
});

it('marks a node of the released version, as the other commands do', async () => {
  await installVersions(['0.1.0']);
  await site.start({});
  const entry = JSON.stringify(join(packageDirectory('0.1.0'), 'dist/lib/runtime/index.js'));
  const program = `import(${entry}).then(({ GwyhNode }) => new GwyhNode().ready()).then(() => console.log('joined'))`;
  await site.run([process.execPath, '-e', program]).prints(/^joined/m);
  for (const [command, code] of Object.entries({ members: 0, keys: 1, doctor: 0 })) {
    const run = await site.cli([command]).ended;
    expect([run.code, run.stdout]).toEqual([code, expect.stringMatching(/older version, no status/i)]);
  }
  await page.goto(await site.cli(['dashboard', '--port', '0']).prints(/http:\S+/));
  await expect.poll(async () => (await column(3)).sort()).toEqual(['up', 'up, older version']);
  await expect.poll(text('#missed')).toBe('≥ 0');
});

it('shows 200 nodes', async () => {
  await page.goto(await site.run([process.execPath, 'large-cluster.mjs']).prints(/http:\S+/));
  await expect.poll(text('#up')).toBe('200');
  await press('Send probe');
  await expect.poll(text('#probe')).toContain('reached 199 of 199');
  expect(await drawn('.probe')).toBe(199);
  await page.locator('#members tr').nth(150).click();
  expect(await drawn('.route')).toBeGreaterThan(0);
  expect(await drawn('.named')).toBe(1);
  expect(await page.textContent('#route')).toMatch(new RegExp(`: 10.0.0.1 → .*${(await column(1))[150]}$`));
  await expect.poll(text('#received')).toMatch(/^[\d.]+$/);
  await screenshots('large');
  await page.fill('#filter', 'eu-west');
  expect(await column(2)).toEqual(Array(40).fill('eu-west'));
  expect(errors).toEqual([]);
});
