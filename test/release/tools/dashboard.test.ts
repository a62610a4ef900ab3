import { join } from 'node:path';
import { expect, it } from 'vitest';
import { installVersions, packageDirectory } from '../../system/compat/installations.mjs';
import { DIST, errors, page, screenshots, site, text, unreadableLabels } from '../../system/tools/browser.js';
import { column, drawn, open, press } from '../../system/tools/network-page.js';

const entryOf = (release, name) => JSON.stringify(join(packageDirectory(release), `dist/lib/${name}/index.js`));

it('lets the demo change a product, and pause, kill and restart an instance', async () => {
  const demo = site.run([process.execPath, join(DIST, 'sample-app/demo/main.js')]);
  await page.goto(await demo.prints(/(?<=Live map: )\S+/));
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
  await expect.poll(text('#partition')).toBe('');
  expect(errors).toEqual([]);
  await press('Pause');
  await expect.poll(text('#actions')).toContain('Resume');
  demo.child.kill('SIGINT');
  expect((await demo.ended).code).toBe(0);
});

it('marks a node of the released version, as the other commands do', async () => {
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

it('lists a member of release 0.2.0 with the patterns that it advertises, and the requests to it', async () => {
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
});

it('says that the cache figures of release 0.7.0 are missing', async () => {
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

it('shows 200 nodes', async () => {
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
