import { join } from 'node:path';
import { appDirectory, compile, CURRENT, extractRelease, run } from '../installations.mjs';

/** The released sample app type-checks against the current package, and its demo, which verifies every delivery, passes. */
export async function sampleApp() {
  const directory = join(appDirectory(CURRENT), 'released-sample');
  await extractRelease(directory, ['sample-app', 'tsconfig.json']);
  await compile(join(directory, 'sample-app'));
  await run(process.execPath, ['dist/sample-app/demo/main.js', '--once'], { cwd: directory });
  return 'compiled and ran';
}
