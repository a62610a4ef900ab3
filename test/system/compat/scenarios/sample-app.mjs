import { join } from 'node:path';
import { appDirectory, compile, CURRENT, extractRelease, RELEASES, run } from '../installations.mjs';

const PATHS = ['sample-app', 'tsconfig.json'];

/** Each released sample app type-checks against the current package, and its demo, which verifies every delivery, passes. */
export async function sampleApp(_cluster, releases) {
  // Several releases have the same sample app.
  const releaseByTree = new Map();
  for (const release of releases) {
    const trees = await run('git', ['rev-parse', ...PATHS.map(path => `${RELEASES[release]}:${path}`)]);
    releaseByTree.set(trees, release);
  }
  // One at a time, because the demos use fixed ports.
  for (const release of releaseByTree.values()) {
    const directory = join(appDirectory(CURRENT), `sample-${release}`);
    await extractRelease(release, directory, PATHS);
    await compile(join(directory, 'sample-app'));
    await run(process.execPath, ['dist/sample-app/demo/main.js', '--once'], { cwd: directory });
  }
  return `${releaseByTree.size} different ones compiled and ran`;
}
