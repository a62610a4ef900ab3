import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

it.each(['true', 'false'])('node:cluster workers that share a port hear each other (offload: %s)', async offload => {
  const program = join(import.meta.dirname, 'cluster-workers.mjs');
  const { stdout } = await promisify(execFile)(process.execPath, [program], {
    env: { ...process.env, GWYH_OFFLOAD: offload },
    timeout: 60_000,
  });
  expect(stdout.trim()).toBe('[[2,3],[1,3],[1,2]]');
});
