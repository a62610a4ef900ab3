// Installs other releases of Nest, beside a copy of the tests.
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { install } from '../../support/package-commands.mjs';

export const ROOT = join(import.meta.dirname, '../../..');

const NEST_PACKAGES = ['common', 'core', 'microservices', 'platform-express', 'testing'].map(name => `@nestjs/${name}`);
const manifestOf = folder => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
const { peerDependencies, devDependencies } = manifestOf(ROOT);

/** The oldest and the newest release of each major version in package.json, such as `11.1.2` and `^11.1.2`. */
export const SUPPORTED = peerDependencies['@nestjs/core'].split(' || ').flatMap(range => [range.slice(1), range]);

/** Lists the version of each package, because they are released separately. */
export function installedNest(folder) {
  return NEST_PACKAGES.map(name => `${name}@${manifestOf(join(folder, 'node_modules', name)).version}`).join(' ');
}

/** Calls `run` with a temporary folder that has this version or range of Nest, and copies of the checkout's `paths`. */
export async function withNest(version, paths, run) {
  mkdirSync(join(ROOT, 'dist'), { recursive: true });
  // Inside the checkout, so that every package that does not load Nest resolves to the installed one.
  const copy = mkdtempSync(join(ROOT, 'dist/nest-'));
  try {
    writeFileSync(join(copy, 'package.json'), JSON.stringify({ private: true, type: 'module' }));
    const packages = [
      ...NEST_PACKAGES.map(name => `${name}@${version}`),
      `nestjs-cls@${devDependencies['nestjs-cls']}`,
    ];
    // The peers, such as RxJS, come from the checkout too.
    await install(copy, [...packages, '--legacy-peer-deps', '--ignore-scripts']);
    for (const path of paths) cpSync(join(ROOT, path), join(copy, path), { recursive: true });
    return await run(copy);
  } finally {
    rmSync(copy, { recursive: true });
  }
}
