import { describe, expect, it } from 'vitest';
import { reportFailedAttempt } from '../../../../../lib/nest/server/events/failed-attempt.js';
import { longerBackoff, parseRetries } from '../../../../../lib/nest/server/events/retries.js';
import { StuckWarnings } from '../../../../../lib/nest/server/events/stuck-warnings.js';
import { GwyhContext } from '../../../../../lib/index.js';
import { VirtualNetwork } from '../../../../../lib/testing/index.js';
import { throwing } from '../../servers.js';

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

function watch({ backlog = 0, hasKey = false }) {
  const [clock, log] = [new VirtualNetwork(), createLog()];
  const startedAt = clock.now();
  const countRunningFor = ms => (clock.now() - startedAt >= ms ? 2 : 0);
  const meter = { labels: { pattern: 'a', queue: 'g' }, open: 3, backlog, stuckAfterMs: 10_000, countRunningFor };
  const node = { clock, isClosed: false };
  const warnings = new StuckWarnings(node, log);
  warnings.watch(meter, hasKey);
  const countsAfter = (...steps) => steps.map(ms => (clock.advance(ms), log.lines.length));
  return { node, meter, warnings, log, countsAfter };
}

describe('two handlers that run for ever', () => {
  it.each([
    [{ backlog: 4 }, 10],
    [{ hasKey: true }, 60],
  ])('with %j draw a warning after %i s, and then once a minute', (options, seconds) => {
    const { log, countsAfter } = watch(options);
    expect(countsAfter(seconds * 1_000 - 1, 1, 59_999, 1)).toEqual([0, 1, 1, 2]);
    expect(log.lines[0]).toContain(
      `"a" in queue group "g" are stuck: 2 of 3 have run for over ${seconds} s, and ${options.backlog ?? 0} events wait`,
    );
  });

  it.each([
    ['nothing waits for them', ({ meter }) => (meter.backlog = 0)],
    ['the server has stopped', ({ warnings }) => warnings.stop()],
    ['the node has closed', ({ node }) => (node.isClosed = true)],
  ])('draw no warning if %s', (_, change) => {
    const lab = watch({ backlog: 1 });
    change(lab);
    expect(lab.countsAfter(100_000)).toEqual([0]);
  });
});
