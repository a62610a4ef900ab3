import { readFileSync } from 'node:fs';

const RELEASES = 'test/system/compat/releases.json';

/** Each release's commit, oldest first. */
export const RELEASE_COMMITS = new Map<string, string>(Object.entries(JSON.parse(readFileSync(RELEASES, 'utf8'))));

export function lastReleases(count: number): string[] {
  return [...RELEASE_COMMITS.keys()].slice(-count);
}
