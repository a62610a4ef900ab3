import { FOREIGN_VALUE } from './database.js';
import { TRAVEL_MS } from './run.js';

const GUIDE = 'guides/cache.md';
const TRANSACTIONS = 'guides/orms.md';

const refreshes = run => run.program.options.staleMs > 0;
const isUnfollowed = ({ transaction }) => transaction?.isFollowed === false;
const hasUnseenSnapshot = each => isUnfollowed(each) && each.transaction.isolation === 'REPEATABLE READ';

/** The writes of the read's row that had begun by the read's end. */
const writesBefore = (read, run) =>
  run.writes.filter(({ row, startedAt }) => row === read.row && startedAt <= read.endedAt);

/** When the last invalidation of a write has left. */
function announcedAt(write) {
  if (isUnfollowed(write)) return write.call.repliedAt;
  return Math.max(write.invalidatedAt, write.transaction?.endedAt ?? 0);
}

/** When the first recheck has come that follows a job's end. */
function recheckedAt({ invalidatedAt, call }) {
  const rechecks = [1_000, 4_000, 16_000].map(ms => invalidatedAt + ms + TRAVEL_MS);
  return Math.max(call.repliedAt + 1_000, rechecks.find(at => at > call.repliedAt) ?? 0);
}

/** All the ways in which a program may differ from the same one without a cache, each with the manual's sentence. */
export const ALLOWED_DIFFERENCES = [
  {
    page: TRANSACTIONS,
    sentence: 'Between a commit and the invalidation that follows it, other callers can still read the old row.',
    read(read, run) {
      const replacedAt = run.database.committedAt.get(read.value);
      const missed = writesBefore(read, run).filter(({ value }) => {
        const at = run.database.committedAt.get(value);
        return value !== read.value && at >= replacedAt && at <= read.startedAt;
      });
      const isOnItsWay = write => write.call !== read.call && read.startedAt <= announcedAt(write) + TRAVEL_MS;
      return (
        missed.some(isOnItsWay) &&
        missed.every(each => isOnItsWay(each) || run.database.committedAt.get(each.value) === replacedAt)
      );
    },
  },
  {
    page: TRANSACTIONS,
    sentence: 'The cache cannot see when a background job ends.',
    read: (read, run) =>
      run.program.caller === 'job' &&
      writesBefore(read, run).some(write => isUnfollowed(write) && read.startedAt < recheckedAt(write)),
  },
  {
    page: TRANSACTIONS,
    sentence:
      'A long, untracked transaction at REPEATABLE READ can cache a row that another connection has changed in the meantime.',
    read: (read, run) =>
      run.reads.some(
        each =>
          hasUnseenSnapshot(each) &&
          each.row === read.row &&
          each.possible.has(read.value) &&
          each.startedAt <= read.endedAt &&
          each.transaction !== read.transaction &&
          run.database.committedAt.get(read.value) <= each.startedAt &&
          writesBefore(read, run).some(write => write.transaction !== each.transaction),
      ),
  },
  {
    page: TRANSACTIONS,
    sentence: 'The cache does not know about an isolation level that you do not pass to the tracked call.',
    read: (read, run) =>
      read.transaction?.isolation === 'REPEATABLE READ' &&
      !read.transaction.isNamed &&
      run.database.committedAt.get(read.value) >= read.transaction.startedAt,
  },
  {
    page: TRANSACTIONS,
    sentence:
      'Reads of one key that run at the same time share a load, even if their loaders use different connections.',
    read: (read, run) =>
      run.reads.some(
        each =>
          each.call === read.call &&
          each.startedAt === read.startedAt &&
          each.transaction !== read.transaction &&
          each.row === read.row &&
          each.possible.has(read.value),
      ),
  },
  {
    page: TRANSACTIONS,
    sentence:
      "An untracked transaction can wait for another caller's load, while that load waits for the transaction's connection.",
    hang: run => run.blocking.some(({ isFollowed }) => !isFollowed),
  },
  {
    page: GUIDE,
    sentence:
      'When ten such transactions hold all ten connections of a pool, they deadlock. The same happens without a cache',
    // Only their timing has saved the concurrent calls without a cache.
    hang: run => run.program.copies.length > 0 && run.exhaustsPool,
  },
  {
    page: 'guides/cache-verify.md',
    sentence: 'If an entry differs on its first check, the cache runs the loader again',
    // Each write can make a row and the page differ, on both instances.
    queries: (extra, run) => run.program.options.verify > 0 && extra <= 6 * run.writes.length,
    reloadedHit: run => run.program.options.verify > 0,
  },
  {
    page: GUIDE,
    sentence: 'With `loadTimeoutMs` or `staleMs`, a loader can keep running after its request has ended.',
    queryAfterRelease: run => refreshes(run) || run.program.options.loadTimeoutMs < Infinity,
    // No program reaches its timeout, and nothing is kept from a loader that loses a race.
    read: (read, run) => refreshes(run) && read.value === FOREIGN_VALUE,
    reloadedHit: refreshes,
  },
];
