import * as fc from 'fast-check';
import { expect } from 'vitest';
import { ALLOWED_DIFFERENCES } from './allowed-differences.js';
import { startApplications } from './applications.js';
import { programs } from './programs.js';
import { Run } from './run.js';

/** Draws programs, and throws with the smallest one that behaves differently with the cache. */
export async function checkPrograms(setup, numRuns) {
  const apps = await startApplications(setup);
  const property = fc.property(programs, async program => {
    const plain = await new Run(apps, program, false).complete();
    expect(plain.reads.filter(({ value, possible }) => !possible.has(value))).toHaveLength(0);
    // Such a program exhausts its pool by itself.
    fc.pre(plain.hasEnded);
    const cached = await new Run(apps, program, true).complete();
    expect([...findDifferences(plain, cached)]).toEqual([]);
  });
  await fc.assert(property, { numRuns, plugins: [fc.unbiased()] });
  return apps.instances.map(({ cache }) => cache.stats());
}

function* findDifferences(plain, cached) {
  const isAllowed = (kind, ...facts) => ALLOWED_DIFFERENCES.some(each => each[kind]?.(...facts, cached));
  yield* [...plain.errors, ...cached.errors];
  if (!cached.hasEnded) {
    if (!isAllowed('hang')) yield 'The program hangs.';
    return;
  }
  if (cached.reads.length !== plain.reads.length) yield 'The program makes other reads.';
  const extraQueries = cached.database.queries - plain.database.queries;
  if (extraQueries > 0 && !isAllowed('queries', extraQueries))
    yield `The program makes ${extraQueries} further queries.`;
  if (cached.database.queriesAfterRelease > 0 && !isAllowed('queryAfterRelease'))
    yield 'A loader queries on a connection that its request has released.';
  if (cached.reloadedHits.length > 0 && !isAllowed('reloadedHit'))
    yield `The cache has "${cached.reloadedHits[0]}", but loads it again.`;
  for (const read of cached.reads) {
    const expected = expectedValues(read, plain);
    if (expected.includes(read.value) || isAllowed('read', read)) continue;
    const state = cached.database.committedAt.get(read.value) <= read.endedAt ? 'committed' : 'uncommitted';
    yield `${read.place ?? 'Another user'} reads the ${state} value ${read.value} of "${read.row}", and not ${expected.join(' or ')}.`;
  }
}

/** Hits change how concurrent calls interleave, so their reads are compared with what their own loaders would return. */
function expectedValues(read, plain) {
  const isConcurrent = plain.program.copies.length > 0 || read.place === undefined;
  if (isConcurrent) return [...read.possible];
  return [plain.reads.find(({ place, row }) => place === read.place && row === read.row).value];
}
