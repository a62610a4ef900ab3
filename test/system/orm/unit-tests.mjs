import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../support/package-commands.mjs';

const RUNNERS = {
  jest: {
    args: ['node_modules/jest/bin/jest.js', '--runInBand', '--json'],
    config: setupFiles => ({ preset: 'ts-jest', roots: ['src'], testTimeout: 60_000, setupFiles }),
  },
  vitest: {
    args: ['node_modules/vitest/vitest.mjs', 'run', '--maxWorkers=1', '--reporter=json'],
    config: setupFiles => ({ test: { globals: true, dir: 'src', testTimeout: 60_000, setupFiles } }),
  },
};

async function runSpecs(directory, name, setupFiles) {
  const { args, config } = RUNNERS[name];
  const report = join(directory, 'report.json');
  rmSync(report, { force: true });
  writeFileSync(join(directory, `${name}.config.mjs`), `export default ${JSON.stringify(config(setupFiles))};`);
  // The specs count only the sockets that Node.js itself opens.
  const options = { cwd: directory, env: { ...process.env, GWYH_OFFLOAD: 'false' } };
  const output = await run(process.execPath, [...args, `--outputFile=${report}`], options).catch(String);
  assert.ok(existsSync(report), output);
  const text = readFileSync(report, 'utf8');
  const { numPassedTests: passed, numFailedTests: failed } = JSON.parse(text);
  return { counts: { passed, failed }, text };
}

/** Runs the specs in app/products, with and without their setup file. */
export async function checkUnitTests(directory) {
  for (const name of Object.keys(RUNNERS)) {
    const withSetup = await runSpecs(directory, name, ['./src/products/test-setup.ts']);
    assert.deepEqual(withSetup.counts, { passed: 6, failed: 0 }, withSetup.text);
    const without = await runSpecs(directory, name, []);
    assert.deepEqual(without.counts, { passed: 1, failed: 5 }, without.text);
    assert.match(without.text, /call withoutCache\(\)/);
    console.log(`  ok: the unit tests pass in ${name} with withoutCache(), and fail without it`);
  }
}
