import { readFileSync } from 'node:fs';

const RELEASES = 'test/system/compat/releases.json';

/** The last release, which is the only one that shares a cluster with the working tree. */
export const [RELEASE, RELEASE_COMMIT] = Object.entries<string>(JSON.parse(readFileSync(RELEASES, 'utf8')))[0]!;
