// Draws an application's code as data. The simplest choice comes first, since a failure shrinks towards it.
import * as fc from 'fast-check';

export const ROWS = ['a', 'b'];

const oneOf = fc.constantFrom;
const step = (type, fields) => fc.record({ type: fc.constant(type), ...fields }, { noNullPrototype: true });
const optional = (arbitrary, freq = 2) => fc.option(arbitrary, { nil: undefined, freq });
const weighted = (...pairs) => fc.oneof(...pairs.map(([weight, arbitrary]) => ({ weight, arbitrary })));

/** The loader of `page` reads both rows through the cache. */
const query = { key: oneOf('a', 'a', 'b', 'page'), ms: oneOf(1, 1, 15) };
const read = step('read', { ...query, on: oneOf('connection', 'pool') });
const parallelReads = step('parallel', { reads: fc.array(read, { minLength: 2, maxLength: 3 }) });
/** Another user's request, which the program does not wait for. */
const bystander = step('bystander', { ...query, instance: oneOf(0, 1) });
const reading = weighted([5, read], [1, parallelReads], [2, bystander]);

const transaction = {
  /**
   * `manual` is a `QueryRunner`, and `helper` one that another function has begun. `callback` is the ORM's method, and
   * `wrapped` a manual one in `cache.transaction()`.
   */
  form: oneOf('manual', 'helper', 'callback', 'callback', 'wrapped'),
  isolation: oneOf('READ COMMITTED', 'READ COMMITTED', 'READ COMMITTED', 'REPEATABLE READ'),
  end: oneOf('commit', 'commit', 'commit', 'rollback', 'rollback', 'throw'),
  /** What it becomes within another transaction. */
  nesting: oneOf('savepoint', 'savepoint', 'independent'),
};

const write = { row: oneOf('a', 'a', 'b') };
const writeAndInvalidate = step('write', {
  ...write,
  by: oneOf('invalidate', 'invalidateTag', 'clear'),
  confirm: oneOf(false, false, true),
});
/** A method with `@GwyhInvalidates()`, which may have a transaction of its own. */
const writeMethod = step('method', {
  ...write,
  by: oneOf('keys', 'tags', 'keysOf', 'tagsOf'),
  before: fc.array(reading, { maxLength: 1 }),
  after: fc.array(reading, { maxLength: 3 }),
  transaction: optional(fc.record(transaction, { noNullPrototype: true })),
});

/** Reads follow most changes, since only they can show a difference. */
function steps(depth) {
  const changes = [
    [2, writeAndInvalidate],
    [2, writeMethod],
    [1, read],
  ];
  if (depth > 0) changes.push([2 * depth ** 2, step('transaction', { ...transaction, steps: steps(depth - 1) })]);
  const section = fc.tuple(
    fc.array(reading, { maxLength: 1 }),
    weighted(...changes),
    fc.array(reading, { maxLength: 4 }),
  );
  return fc.array(section, { minLength: 1, maxLength: 2 }).map(sections => sections.flat(2));
}

/** Both instances read a key, whose loader works for so long before its queries. A reader waits 5 s for the other. */
const slowReads = step('slowReads', {
  key: oneOf('page', 'page', 'a'),
  workMs: oneOf(5_500, 5_500, 4_000),
  ms: oneOf(1, 1, 2_000),
});

const options = fc.record(
  {
    verify: oneOf(0, 0, 0.3, 1),
    distribute: fc.constant(true),
    copy: fc.constant(structuredClone),
    ttlMs: oneOf(60_000, 60_000, 30),
    staleMs: fc.constant(60_000),
    loadTimeoutMs: oneOf(Infinity, 60_000),
  },
  { requiredKeys: [], noNullPrototype: true },
);

const anyPrograms = fc.record(
  {
    /** The interceptor of an `intercepted route` runs it in a manual transaction. A `stream` stays open after its reply. */
    caller: oneOf('route', 'event', 'job', 'intercepted route', 'stream'),
    steps: steps(2),
    /** They begin this long before the calls. Few programs have them, because they take long to simulate. */
    earlier: weighted([4, fc.constant(undefined)], [1, fc.record({ step: slowReads, leadMs: oneOf(12_000, 5_200) })]),
    /** `old rows` were loaded right after their invalidation, and long ago. */
    entries: oneOf('none', 'none', 'all', 'all', 'old rows'),
    /** Whether each request has a connection of its own, which goes to another tenant afterwards. */
    releasesConnection: oneOf(false, true, true),
    hasComputedTags: fc.boolean(),
    poolSize: oneOf(10, 10, 3, 2),
    /** Further calls of the same code. */
    copies: fc.array(fc.record({ instance: oneOf(0, 1), delayMs: fc.nat(30) }, { noNullPrototype: true }), {
      maxLength: 2,
    }),
    options,
  },
  { noNullPrototype: true },
);

/** Slow reads show nothing new unless one instance waits for the other, and `staleMs` would excuse what they find. */
export const programs = anyPrograms.map(program => {
  if (program.earlier === undefined) return program;
  return { ...program, releasesConnection: true, options: { ...program.options, distribute: true, staleMs: 0 } };
});
