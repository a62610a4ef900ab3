// The process has too small a heap to convert, split or quote any of these values, so no test has to measure time.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

it('huge values are refused with a short error, in a process with a small heap', async () => {
  const program = join(import.meta.dirname, 'refuse-huge-values.mjs');
  const { stdout } = await promisify(execFile)(process.execPath, ['--max-old-space-size=64', program]);
  const { refusals, warnings } = JSON.parse(stdout);
  expect(refusals.length).toBeGreaterThan(50);
  expect(refusals.filter(({ expected, actual }) => !actual.startsWith(expected) || actual.length > 1_000)).toEqual([]);
  expect(warnings).toEqual([expect.stringMatching(/^Event a string of \d+ characters was not sent.{1,500}$/)]);
});
