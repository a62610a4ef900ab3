import { describe, expect, it } from 'vitest';
import { reportFailedAttempt } from '../../../../../lib/nest/server/events/failed-attempt.js';
import { longerBackoff, parseRetries } from '../../../../../lib/nest/server/events/retries.js';
import { GwyhContext, GwyhRecordBuilder } from '../../../../../lib/index.js';
import { startPair, throwing } from '../../servers.js';

function createLog() {
  const lines = [];
  const keep = (_code, line) => lines.push(line);
  return { lines, warn: keep, error: keep, refuse: keep };
}

describe("a handler's retries", () => {
  const DEFAULTS = { attempts: 3, backoff: { initialMs: 100, maxMs: 1_000 } };

  it.each([
    [{}, DEFAULTS],
    [{ attempts: 5 }, { ...DEFAULTS, attempts: 5 }],
    [{ retryIf: Boolean }, { ...DEFAULTS, retryIf: Boolean }],
    [{ backoff: { maxMs: 50 } }, { attempts: 3, backoff: { initialMs: 50, maxMs: 50 } }],
    [{ backoff: { maxMs: 500 } }, { attempts: 3, backoff: { initialMs: 100, maxMs: 500 } }],
    [{ backoff: { initialMs: 5_000 } }, { attempts: 3, backoff: { initialMs: 5_000, maxMs: 5_000 } }],
  ])("complete %j with the server's", (extras, retries) => {
    const log = createLog();
    expect([parseRetries(extras, 'a', true, log, DEFAULTS), log.lines]).toEqual([retries, []]);
  });

  it.each([
    [{ backoff: 100 }, /"backoff".*use an object/],
    [{ backoff: null }, /"backoff".*use an object/],
    [{ backoff: [] }, /"backoff".*use an object/],
    [{ backoff: { delay: 100 } }, /"backoff".*use an object/],
    [{ backoff: { initialMs: 20, maxMs: 10 } }, /"backoff".*use at least "initialMs", 20/],
    [{ retryIf: true }, /"retryIf".*use a function/],
  ])('report %j, and ignore it', (extras, warning) => {
    const log = createLog();
    expect([parseRetries(extras, 'a', true, log, DEFAULTS), log.lines]).toEqual([
      DEFAULTS,
      [expect.stringMatching(warning)],
    ]);
  });

  it.each([
    [{}, false, DEFAULTS, []],
    [{ backoff: {} }, false, DEFAULTS, ['"backoff" has no effect without a "queue"']],
    [{ retryIf: Boolean }, true, { attempts: 1 }, ['"retryIf" has no effect without "attempts"']],
  ])('are off for %j, in a group: %s, with the defaults %j', (extras, isInGroup, defaults, warnings) => {
    const log = createLog();
    expect(parseRetries(extras, 'a', isInGroup, log, defaults)).toEqual({ attempts: 1 });
    expect(log.lines).toEqual(warnings.map(text => expect.stringContaining(text)));
  });

  it('use the longest pauses of the handlers of a pattern', () => {
    const [a, b] = [
      { initialMs: 1, maxMs: 9 },
      { initialMs: 2, maxMs: 3 },
    ];
    expect([longerBackoff(a, b), longerBackoff(undefined, b), longerBackoff(a, undefined)]).toEqual([
      { initialMs: 2, maxMs: 9 },
      b,
      a,
    ]);
  });
});

it.each([
  [1, [undefined], false, [': "Error: 0"']],
  [3, [async () => false], true, [', in attempt 2 of 3, and "retryIf" ruled out a retry: "Error: 0"']],
  [3, [() => false, () => true], false, [', in attempt 2 of 3: "Error: 1"']],
  [
    3,
    [throwing('oops')],
    false,
    ['may be retried, because "retryIf" has thrown: oops', ', in attempt 2 of 3: "Error: 0"'],
  ],
])('a failure with %i attempts and the predicates %o is final: %s', async (attempts, predicates, isFinal, endings) => {
  const log = createLog();
  const context = new GwyhContext('a', { origin: { id: 'f'.repeat(32) }, sequence: 1, attempt: 2 }, {});
  const thrown = predicates.map((retryIf, i) => ({ error: new Error(String(i)), retryIf }));
  expect(await reportFailedAttempt({ context, group: 'g', attempts, thrown }, log)).toMatchObject({ isFinal });
  expect(log.lines.map(line => line.replace(/^Event "a" with id \S+ (failed in queue group "g")?/, ''))).toEqual(
    endings,
  );
});

const addStuckHandler = server =>
  server.addHandler('a', () => new Promise(() => {}), true, { queue: 'g', concurrency: 2 });

/** Emits one event for each key, or without a key for `''`, to a group with two slots whose handlers never end. */
async function startStuck(keys) {
  const lab = await startPair(addStuckHandler, { gracePeriodMs: 0 });
  for (const key of keys) lab.client.emit('a', key ? new GwyhRecordBuilder(1).setKey(key).build() : 1);
  await lab.cluster.pass(500, 50);
  const stuckAfter = async ms => {
    await lab.cluster.pass(ms, 1_000);
    return lab.warnings.filter(line => line.includes('GWYH_HANDLER_STUCK'));
  };
  return { ...lab, stuckAfter };
}

describe('two handlers that run for ever', () => {
  it.each([
    ['an event that waits', ['', '', ''], 10, 1],
    ['keys', ['x', 'y'], 60, 0],
  ])('with %s draw a warning, and then one a minute', async (_, keys, seconds, waiting) => {
    const { stuckAfter } = await startStuck(keys);
    const line = expect.stringContaining(
      `"a" in queue group "g" are stuck: 2 of 2 have run for over ${seconds} s, and ${waiting} events wait`,
    );
    expect(await stuckAfter((seconds - 1) * 1_000)).toEqual([]);
    expect(await stuckAfter(1_000)).toEqual([line]);
    expect(await stuckAfter(59_000)).toEqual([line]);
    expect(await stuckAfter(1_000)).toEqual([line, line]);
  });

  it.each([
    ['nothing waits for them', ['', ''], async () => {}],
    ['the server has closed', ['x', 'y'], ({ server }) => server.close()],
    ['the node has closed', ['x', 'y'], ({ node }) => node.close()],
  ])('draw no warning if %s', async (_, keys, change) => {
    const lab = await startStuck(keys);
    await lab.cluster.outcome(change(lab));
    expect(await lab.stuckAfter(70_000)).toEqual([]);
  });
});
