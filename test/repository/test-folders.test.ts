import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import config from '../vitest.config.js';

/** These have configurations of their own, because they run on another Node.js. */
const PLATFORMS = ['test/release/platforms/', 'test/release/windows/'];

it('every test file is in a folder that runs', () => {
  const { projects } = config({ mode: 'test', command: 'serve' }).test;
  const folders = [...PLATFORMS, ...projects.flatMap(({ test }) => test.include.map(glob => glob.split('**')[0]))];
  const files = readdirSync(new URL('..', import.meta.url), { recursive: true })
    .map(file => `test/${file.replaceAll('\\', '/')}`)
    .filter(file => file.endsWith('.test.ts'));
  expect(files).toContain('test/repository/test-folders.test.ts');
  expect(files.filter(file => !folders.some(folder => file.startsWith(folder)))).toEqual([]);
});

it('test/support imports nothing from the folders of tests', () => {
  const support = new URL('../support/', import.meta.url);
  const importsTests = /from '(\.\.\/)+(unit|smoke|repository|slow|simulation|integration|system|release)\//;
  const files = readdirSync(support, { recursive: true }).filter(file => /\.(ts|mjs)$/.test(file));
  expect(files).toContain('seeds.ts');
  expect(files.filter(file => importsTests.test(readFileSync(new URL(file, support), 'utf8')))).toEqual([]);
});
