import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { findApplication } from '../../../../lib/runtime/config/application.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';

const root = mkdtempSync(join(tmpdir(), 'gwyh-application-'));
afterAll(() => rmSync(root, { recursive: true }));
for (const [path, text] of Object.entries({
  'package.json': '{ "name": "shop" }',
  'orders/package.json': '{ "name": "@shop/orders", "version": "1.2.3", "main": "dist/main" }',
  'orders/dist/package.json': '{ "type": "module" }',
  'orders/dist/main.js': '',
  'apps/admin/main.js': '',
  'broken/package.json': 'null',
  'node_modules/runner/package.json': '{ "name": "runner" }',
})) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}
symlinkSync(join(root, 'orders'), join(root, 'current'), 'junction');

it.each([
  ['orders/dist/main.js', { name: '@shop/orders', version: '1.2.3' }],
  ['orders/dist/main', { name: '@shop/orders', version: '1.2.3' }],
  ['orders', { name: '@shop/orders', version: '1.2.3' }],
  ['broken/main.js', { name: 'shop' }],
  ['node_modules/runner/bin.js', { name: 'shop' }],
  [undefined, { name: 'shop' }],
])('finds the application of the script %s', (script, expected) => {
  const { name, version } = findApplication(script && join(root, script), root);
  expect({ name, version }).toEqual(expected);
});

const PM2 = 'node_modules/pm2/lib/ProcessContainerFork.js';

it.each([
  ['orders/dist/main.js', '', undefined, 'dist/main.js'],
  ['orders/dist/main', '', undefined, 'dist/main.js'],
  ['orders', '', undefined, 'dist/main.js'],
  ['current/dist/main', 'current', undefined, 'dist/main.js'],
  ['apps/admin/main.js', '', undefined, 'apps/admin/main.js'],
  [PM2, 'orders', 'current/dist/main.js', 'dist/main.js'],
  [PM2, '', 'orders/dist/main.js', 'orders/dist/main.js'],
  ['orders/dist/main.js', '', 'bin/npm', 'dist/main.js'],
])('the script %s in the folder "%s", with the pm_exec_path %s, is known as %s', (script, cwd, pm2Script, expected) => {
  const paths = [script, cwd, pm2Script].map(path => (path === undefined ? path : join(root, path)));
  expect(findApplication(...paths).script).toBe(expected);
});

it('a node describes itself without configuration', () => {
  const { name, version } = JSON.parse(readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8'));
  const { startedAt, ...instance } = new GwyhNode().instance;
  expect(instance).toEqual({ service: name, version, libraryVersion: version, host: hostname(), pid: process.pid });
  expect(Math.abs(Date.now() - startedAt)).toBeLessThan(60_000);
});

it.each([7, 'a\nb', 'a'.repeat(215)])('refuses the service name %#', service => {
  expect(() => new GwyhNode({ service })).toThrow(/"service".*1 to 214 bytes/);
});

it('an application has no script under `node --eval`, and finds the index of a folder', () => {
  writeFileSync(join(root, 'broken/index.js'), '');
  const scripts = [undefined, join(root, 'broken'), join(root, 'gone.js')];
  expect(scripts.map(script => findApplication(script, root).script)).toEqual([
    '',
    'broken/index.js',
    expect.stringContaining('gone.js'),
  ]);
});

it('an application has no version if its package.json gives no text', () => {
  writeFileSync(join(root, 'apps/package.json'), '{ "name": "apps", "version": 1 }');
  onTestFinished(() => rmSync(join(root, 'apps/package.json')));
  expect(findApplication(undefined, join(root, 'apps'))).toEqual({ name: 'apps', script: '' });
});
