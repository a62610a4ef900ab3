import { join } from 'node:path';
import { expect, it } from 'vitest';
import { installVersions, packageDirectory } from '../compat/installations.mjs';
import { DIST, errors, page, screenshots, site, text, unreadableLabels } from './browser.js';

const open = async url => page.goto(`${await url}#network`);
const entryOf = (release, name) => JSON.stringify(join(packageDirectory(release), `dist/lib/${name}/index.js`));
const column = n => page.locator(`#members td:nth-child(${n})`).allTextContents();
const press = name => page.getByRole('button', { name }).press('Enter');
/** How many elements of the graph match. */
const drawn = selector => page.evaluate(`document.getElementById('map')._cyreg.cy.$('${selector}').length`);
const zoom = () => page.evaluate(`document.getElementById('map')._cyreg.cy.zoom()`);

it('shows six processes, their events, a probe and a crash, and keeps remote text as text', async () => {
  const html = '<img src=x onerror=alert(1)>';
  const zones = ['eu', 'eu', 'eu', 'us', 'us', html];
  const instances = await site.start(...zones.map(GWYH_ZONE => ({ GWYH_ZONE, LISTENS: '1' })));
  const dashboard = site.cli(['dashboard', '--port', '0']);
  await open(dashboard.prints(/http:\S+/));
  await expect.poll(() => column(5)).toEqual(Array(6).fill('0'));
  await expect.poll(() => drawn('.up')).toBe(6);
  await expect.poll(() => column(2)).toContain(html);
  expect(await page.locator('img, #actions button').count()).toBe(0);

  for (const id of ['#within-zones', '#across-zones']) await expect.poll(text(id)).toMatch(/^[1-9][\d.]* k?B$/);
  // The member that is alone in its zone sends nothing within it.
  await expect
    .poll(async () => [(await column(7))[0], (await column(8))[0]])
    .toEqual(['0 B', expect.stringMatching(/^[1-9]/)]);

  const emitting = site.cli(['emit', 'a', '"private payload"']);
  await expect.poll(() => column(5)).not.toContain('0');
  await emitting.ended;
  expect(await (await fetch(`${page.url().split('#')[0]}snapshot`)).text()).not.toContain('private');

  await page.focus('#filter');
  for (const key of ['Tab', 'Home', 'ArrowDown', 'Tab', 'Enter']) await page.keyboard.press(key);
  await expect.poll(text('#probe')).toContain(`from ${(await column(1))[1]} reached 5 of 5`);
  await expect.poll(() => drawn('.probe')).toBeGreaterThanOrEqual(5);
  await expect.poll(() => page.textContent('#links')).toMatch(/sent[\d.]+ ms[\d.]+ %/);
  expect(instances.flatMap(({ values }) => values).filter(({ alarm }) => alarm)).toEqual([]);

  instances[0].child.kill('SIGKILL');
  await expect.poll(text(`[data-key="${instances[0].id}"] [data-state]`)).toBe('down');
  await expect.poll(() => drawn('.down')).toBe(1);
  expect((await column(3))[0]).toBe('down');
  await screenshots('crash');

  // A newcomer neither resets the view nor counts as missed by the earlier probe.
  await press('Zoom in');
  const [zoomed, summary] = [await zoom(), await page.textContent('#probe')];
  await site.start({ GWYH_PEERS: instances[1].address, GWYH_SERVICE: 'other' });
  await expect.poll(text('#up')).toBe('6');
  expect([await zoom(), await page.textContent('#probe')]).toEqual([zoomed, summary]);
  expect(errors).toEqual([]);

  dashboard.child.kill('SIGINT');
  expect((await dashboard.ended).code).toBe(130);
  await expect.poll(text('#alert')).toContain('does not answer');
});

it('lets the demo change a product, and pause, kill and restart an instance', { tags: ['release'] }, async () => {
  const demo = site.run([process.execPath, join(DIST, 'sample-app/demo/main.js')]);
  await open(demo.prints(/(?<=Live map: )\S+/));
  await page.locator('#members').getByText('ash').click();
  await press('Change product');
  await expect.poll(text('#outcome')).toContain('5 of 5 others');
  await expect.poll(text('#probe')).toContain('reached 5 of 5');
  await expect.poll(() => column(5)).not.toContain('–');
  await expect.poll(() => page.locator('#links tr').count()).toBe(5);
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

it('marks a node of the released version, as the other commands do', { tags: ['release'] }, async () => {
  await installVersions(['0.1.0']);
  await site.start({});
  const entry = entryOf('0.1.0', 'runtime');
  const program = `import(${entry}).then(({ GwyhNode }) => new GwyhNode().ready()).then(() => console.log('joined'))`;
  await site.run([process.execPath, '-e', program]).prints(/^joined/m);
  for (const [command, code] of Object.entries({ members: 0, keys: 1, doctor: 0 })) {
    const run = await site.cli([command]).ended;
    expect([run.code, run.stdout]).toEqual([code, expect.stringMatching(/older version, no status/i)]);
  }
  await open(site.cli(['dashboard', '--port', '0']).prints(/http:\S+/));
  await expect.poll(async () => (await column(3)).sort()).toEqual(['up', 'up, older version']);
  await expect.poll(text('#missed')).toBe('≥ 0');
});

it(
  'lists a member of release 0.2.0 with the patterns that it advertises, and the requests to it',
  { tags: ['release'] },
  async () => {
    await installVersions(['0.2.0']);
    await site.startFleet([[{ service: 'gateway', host: 'gateway-0', sends: { 'legacy.find': 20 } }]]);
    site.startTraffic();
    const entry = entryOf('0.2.0', 'runtime');
    const program = `import(${entry}).then(async ({ GwyhNode }) => {
    const node = new GwyhNode();
    node.serve('legacy.find', request => request.end(), { namespace: 'nest' });
    await node.ready();
    console.log('joined');
  })`;
    await site.run([process.execPath, '-e', program]).prints(/^joined/m);
    expect((await site.cli(['services']).ended).stdout).toMatch(/^\(unknown\) +serves +legacy.find +- +-/m);
    const emit = await site.cli(['emit', 'anything']).ended;
    expect([emit.code, emit.stderr]).toEqual([0, expect.stringContaining('not every member lists')]);
    await page.goto(await site.cli(['dashboard', '--port', '0']).prints(/http:\S+/));
    await expect.poll(text('#flows [title^="gateway → (unknown)"]')).toMatch(/^legacy.find(19|20)/);
    await expect.poll(() => page.textContent('#boxes [data-key="(unknown)"]')).toContain('1 of 1 healthyno figures');
    await page.click('#to-caches');
    await expect.poll(() => page.isVisible('#no-caches')).toBe(true);
    expect(errors).toEqual([]);
  },
);

it('says that the cache figures of release 0.7.0 are missing', { tags: ['release'] }, async () => {
  await installVersions(['0.7.0']);
  await site.startFleet([[{ service: 'catalog', host: 'catalog-0', cache: { reads: 100 } }]]);
  site.startTraffic();
  const program = `import { GwyhNode } from ${entryOf('0.7.0', 'runtime')};
    import { GwyhCache } from ${entryOf('0.7.0', 'cache')};
    for (const service of ['catalog', 'legacy']) {
      const node = new GwyhNode({ service });
      new GwyhCache(node);
      await node.ready();
    }
    console.log('joined');`;
  await site.run([process.execPath, '--input-type=module', '-e', program]).prints(/^joined/m);
  await page.goto(await site.cli(['dashboard', '--port', '0']).prints(/http:\S+/));
  await expect
    .poll(() => page.locator('#boxes .caches').allTextContents())
    .toEqual(['cache: 90 % hits', 'cache: no figures']);
  await page.click('#to-caches');
  await expect
    .poll(text('#cache-missing'))
    .toBe('The figures of 1 of 2 replicas are missing. Releases before 0.8.0 do not report them.');
  expect(await page.locator('#cache-replicas [data-state]').allTextContents()).toEqual(['current', 'older version']);
  expect(errors).toEqual([]);
});

it('shows 200 nodes', { tags: ['release'] }, async () => {
  await open(site.run([process.execPath, 'large-cluster.mjs']).prints(/http:\S+/));
  await expect.poll(text('#up')).toBe('200');
  await press('Send probe');
  await expect.poll(text('#probe')).toContain('reached 199 of 199');
  expect(await drawn('.probe')).toBe(199);
  await page.locator('#members tr').nth(150).click();
  expect(await drawn('.route')).toBeGreaterThan(0);
  expect(await drawn('.origin')).toBe(1);
  expect(await page.textContent('#route')).toMatch(new RegExp(`: 10.0.0.1 → .*${(await column(1))[150]}$`));
  await expect.poll(text('#received')).toMatch(/^[\d.]+$/);
  expect(await unreadableLabels()).toEqual([]);
  await screenshots('network-200');
  await page.fill('#filter', 'eu-west');
  expect(await column(2)).toEqual(Array(40).fill('eu-west'));
  expect(errors).toEqual([]);
});

it('the dashboard and "cache stats" show a finding of verify', async () => {
  await site.start({});
  const program = `import { GwyhNode } from 'nestjs-gwyh';
    import { GwyhCache } from 'nestjs-gwyh/cache';
    const node = new GwyhNode({ service: 'catalog' });
    await node.ready();
    const cache = new GwyhCache(node, { verify: 1, logger: console });
    for (const value of [undefined, 1, 1, 2]) await cache.wrap('price:7', () => value);`;
  await site.run([process.execPath, '--input-type=module', '-e', program]).prints(/"price:7" differs/);
  const { stdout } = await site.cli(['cache', 'stats']).ended;
  expect(stdout).toMatch(/CHECKS +FINDINGS +UNCACHED\n.* 2 +1 +1 undefined\n/);
  await page.goto(await site.cli(['dashboard', '--port', '0']).prints(/http:\S+/));
  await page.click('#to-caches');
  await expect.poll(text('#cache-checks')).toBe('1 finding in 2 checks');
  await expect.poll(text('#cache-replicas tr')).toContain('wrong cache entries');
});
