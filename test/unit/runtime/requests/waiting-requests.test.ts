import { describe, expect, it } from 'vitest';
import { watch } from '../../../support/nodes/wired-node.js';
import { INTERNAL, ServerLab } from './server-lab.js';

const times = (length, create) => Array.from({ length }, create);
const HANGING = { handle: () => new Promise(() => {}) };

/** Has a message of the caller wait for the event loop, so that its requests must follow that. */
function holdMessage(lab) {
  lab.parts.handlers.add('message', () => {}, {});
  lab.request({ name: 'message', kind: 'oneWay', id: 0 });
}

it('requests take free slots in order, and are counted while they wait', async () => {
  let count = 0;
  const { promise, resolve } = Promise.withResolvers();
  const handle = ({ id }) => (id === 1 ? promise : new Promise(() => {}));
  const lab = new ServerLab({ concurrency: 2, handle, waiting: { begin: () => count++, end: () => count-- } });
  times(5, () => lab.request());
  expect([lab.started, count]).toEqual([[1, 2], 3]);
  for (const id of [3, 1]) lab.caller.send('cancel', id);
  await resolve();
  expect([lab.started, count, lab.server.waiting.shed]).toEqual([[1, 2, 4], 1, 1]);
  expect(lab.server.waiting.list()).toHaveLength(1);
});

it('thousands of synchronous handlers that have waited run one after the other, not inside each other', () => {
  const lab = new ServerLab({ concurrency: 1 });
  lab.blockLoop();
  times(2_000, () => lab.request());
  lab.freeLoop();
  expect([lab.open.length, lab.answers()]).toEqual([2_000, []]);
});

it("a slow handler makes the next request wait for the event loop, unless it is the library's own", () => {
  const areOpen = [{}, INTERNAL].map(options => {
    const lab = new ServerLab({ ...options, handle: () => lab.network.advance(30) });
    lab.request();
    return lab.parts.handlerScheduler.isOpen;
  });
  expect(areOpen).toEqual([false, true]);
});

describe('while the event loop is busy', () => {
  it("a request follows its caller's earlier messages, and does not start if it was given up meanwhile", () => {
    const lab = new ServerLab();
    lab.blockLoop();
    lab.request({ kind: 'oneWay', id: 0 });
    lab.caller.send('cancel', lab.request());
    lab.request();
    lab.request({ kind: 'oneWay', id: 0 });
    lab.freeLoop();
    expect(lab.started).toEqual([0, 2, 0]);
  });

  it.each([
    [499, [1, 2, 3]],
    [500, [1, 3, 2]],
  ])('for %i ms, the requests of two handlers start in the order %j', (ms, order) => {
    const lab = new ServerLab();
    lab.serve('other');
    lab.blockLoop();
    for (const name of ['job', 'job', 'other']) lab.request({ name });
    lab.network.advance(ms);
    lab.freeLoop();
    expect(lab.started).toEqual(order);
  });

  it('a request that lacks a slot takes no turn from another handler, and no shutdown waits for it', () => {
    const lab = new ServerLab({ concurrency: 1, ...HANGING });
    const isAwaited = () => lab.parts.handlerScheduler.hasReadyFrom(lab.network.now());
    lab.serve('other');
    lab.request();
    lab.blockLoop();
    lab.request();
    expect(isAwaited()).toBe(false);
    lab.request({ name: 'other' });
    expect(isAwaited()).toBe(true);
    lab.freeLoop();
    expect(lab.started).toEqual([1, 3]);
  });

  it.each([
    [{}, 0, ['busy', 'busy']],
    [{ concurrency: 5 }, 0, []],
    [{}, 100, []],
  ])('a large request is limited, unless slots (%j) or a wait in vain (%i ms) decide the order', (options, ...row) => {
    const [waitedMs, reports] = row;
    const lab = new ServerLab(options);
    lab.blockLoop();
    const earlier = lab.request();
    lab.network.advance(waitedMs);
    lab.caller.send('cancel', earlier);
    lab.caller.send('cancel', lab.request({ bytes: 300_000 }));
    expect(lab.answers()).toEqual(reports);
  });
});

it.each([
  { count: 10, sign: 'callers give up before their requests start' },
  { count: 10, isBehindMessage: true, sign: "wait behind the callers' earlier events" },
  { count: 9 },
  { count: 10, isSlotHeld: true },
])('requests that are given up are published, and draw one warning from the tenth on: %j', each => {
  const lab = new ServerLab({ concurrency: 1, ...HANGING });
  const published = [];
  watch(lab.parts.diagnostics, 'publish', event => published.push(event));
  if (each.isSlotHeld) lab.request();
  lab.blockLoop();
  if (each.isBehindMessage) holdMessage(lab);
  const ids = times(each.count, () => lab.request());
  lab.network.advance(100);
  for (const id of ids) lab.caller.send('cancel', id);
  expect(lab.logs).toEqual(Array(each.sign ? 1 : 0).fill(expect.stringMatching(`"job".*${each.sign}`)));
  expect(published).toEqual(ids.map(() => ({ subject: 'shed', member: lab.caller.id, pattern: 'job', waitedMs: 100 })));
});

it('a queue that keeps growing draws a warning before any caller gives up', async () => {
  let finish;
  const lab = new ServerLab({ concurrency: 1, handle: () => new Promise(resolve => (finish = resolve)) });
  const counts = [];
  while (counts.length < 7) {
    times(6, () => lab.request());
    lab.network.advance(1_000);
    await finish();
    counts.push(lab.logs.length);
  }
  expect([counts, lab.logs[0]]).toEqual([[0, 0, 0, 0, 0, 1, 1], expect.stringMatching(/"job".*keeps growing/)]);
});

it('stuck handlers are reported once a minute while requests wait for their slots', () => {
  const lab = new ServerLab({ concurrency: 2, ...HANGING });
  const countAfter = ms => (lab.network.advance(ms), lab.logs.length);
  times(2, () => lab.caller.send('cancel', lab.request()));
  expect(countAfter(10_000)).toBe(0);
  lab.request();
  expect([countAfter(0), countAfter(30_000)]).toEqual([1, 1]);
  lab.request();
  expect([countAfter(29_000), countAfter(2_000), countAfter(120_000)]).toEqual([1, 2, 2]);
  expect(lab.node.statistics().patterns).toMatchObject([{ stuck: 2 }]);
  expect(lab.logs[0]).toMatch(/"job" are stuck: all 2 still run.* 1 requests wait.*GWYH_HANDLER_STUCK/);
});
