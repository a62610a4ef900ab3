/* oxlint-disable vitest/expect-expect, vitest/valid-title, vitest/valid-describe-callback -- The callers give titles and bodies. */
import { describe, it } from 'vitest';

const RELEASE = { tags: ['release'] };

/** Like `it.each()` over both lists. CI runs only the first, and `npm run test:release` the second. */
export const eachCase = (inCi: unknown[], forRelease: unknown[]) => (title: string, run) => {
  it.each(inCi)(title, run);
  it.each(forRelease)(title, RELEASE, run);
};

/** Leaves the tests that `define` adds to `npm run test:release`. */
export const furtherSeeds = (define: () => void) => describe('further seeds', RELEASE, define);
