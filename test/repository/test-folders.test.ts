import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import config from '../vitest.config.js';

/** It has a configuration of its own, because its workers run another Node.js. */
const PLATFORMS = 'test/release/platforms/';

it('every test file is in a folder that runs', () => {
  const { projects } = config({ mode: 'test', command: 'serve' }).test;
  const folders = [PLATFORMS, ...projects.flatMap(({ test }) => test.include.map(glob => glob.split('**')[0]))];
  const files = readdirSync(new URL('..', import.meta.url), { recursive: true })
    .map(file => `test/${file.replaceAll('\\', '/')}`)
    .filter(file => file.endsWith('.test.ts'));
  expect(files).toContain('test/repository/test-folders.test.ts');
  expect(files.filter(file => !folders.some(folder => file.startsWith(folder)))).toEqual([]);
});
