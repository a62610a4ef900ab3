import { join } from 'node:path';
import { appDirectory, compile, CURRENT, extractRelease, run } from '../installations.mjs';

/** Each released sample app type-checks against the current package, and its demo, which verifies every delivery, passes. */
export async function sampleApp(_cluster, releases) {
  // One at a time, because the demos use fixed ports.
  for (const release of releases) {
    const directory = join(appDirectory(CURRENT), `sample-${release}`);
    await extractRelease(release, directory, ['sample-app', 'tsconfig.json']);
    await compile(join(directory, 'sample-app'));
    await run(process.execPath, ['dist/sample-app/demo/main.js', '--once'], { cwd: directory });
  }
  return 'compiled and ran';
}
