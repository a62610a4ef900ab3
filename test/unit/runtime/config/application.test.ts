import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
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

it('a node describes itself without configuration', () => {
  const { name, version } = JSON.parse(readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8'));
  const { startedAt, ...instance } = new GwyhNode().instance;
  expect(instance).toEqual({ service: name, version, libraryVersion: version, host: hostname(), pid: process.pid });
  expect(Math.abs(Date.now() - startedAt)).toBeLessThan(60_000);
});

it.each([7, 'a\nb', 'a'.repeat(215)])('refuses the service name %#', service => {
  expect(() => new GwyhNode({ service })).toThrow(/"service".*1 to 214 bytes/);
});

it('an application has no version if its package.json gives no text', () => {
  writeFileSync(join(root, 'apps/package.json'), '{ "name": "apps", "version": 1 }');
  onTestFinished(() => rmSync(join(root, 'apps/package.json')));
  expect(findApplication(undefined, join(root, 'apps'))).toEqual({ name: 'apps' });
});
