import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

it('memory is flat at ten times the size bound', async () => {
  const program = fileURLToPath(new URL('fixtures/cache-memory.mjs', import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', program], { env: {} });
  const { growth, entries } = JSON.parse(stdout);
  expect(entries).toBe(10_000);
  expect(Math.max(...growth) / growth[0]).toBeLessThan(1.1);
});
