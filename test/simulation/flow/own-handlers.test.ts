// The sender's own handlers slow its emits as those of any listener do.
import { lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { createAppCluster, on, settle, startApp } from '../delivery/applications.js';

const numbers = length => [...Array(length).keys()];
const SMALL_BACKLOG = { maxHandlerBacklogBytes: 1_048_576 };
const TEXT = 'x'.repeat(10_000);

/** Each handler takes 20 ms, and then awaits its function. */
async function start(handlers, options = {}) {
  const cluster = Object.assign(createAppCluster(), { stepMs: 5 });
  const handled = Object.fromEntries(Object.keys(handlers).map(pattern => [pattern, 0]));
  const controllers = Object.entries(handlers).map(([pattern, { next, ...extras }]) =>
    on(pattern, extras, async data => {
      await cluster.sleep(20);
      await next?.(data, { emit, importAll });
      handled[pattern]++;
    }),
  );
  const shop = await startApp(cluster, 'shop', controllers, options);
  const emit = (pattern, data) => lastValueFrom(shop.client.emit(pattern, data));
  /** Awaits each emit, and reads a page of four rows in a millisecond. Returns how far it has got ahead of the handler. */
  async function importAll(count, eventOf = id => ({ id, TEXT })) {
    let maxAhead = 0;
    for (const id of numbers(count)) {
      if (id % 4 === 0) await cluster.sleep(1);
      await emit('saved', eventOf(id));
      maxAhead = Math.max(maxAhead, id - handled.saved);
    }
    return maxAhead;
  }
  await cluster.pass(1_000, 100);
  const losses = () => shop.warnings.filter(each => !each.includes('GWYH_EVENT_BACKPRESSURE'));
  return { cluster, emit, importAll, handled, losses };
}

it.each([
  ['large events', 500, id => ({ id, TEXT }), SMALL_BACKLOG],
  ['small events', 1_000, id => ({ id }), {}],
  ['events of one key', 500, id => new GwyhRecordBuilder({ id }).setKey('one').build(), {}],
])('a loop that awaits its emits runs at the pace of the own handler: %s', async (_, count, eventOf, options) => {
  const { cluster, importAll, handled, losses } = await start({ saved: { concurrency: 2 } }, options);
  const maxAhead = await settle(cluster, importAll(count, eventOf));
  await cluster.pass(5_000);
  expect([handled.saved, losses()]).toEqual([count, []]);
  expect(maxAhead).toBeLessThan(200);
});

it('a loop is paced although it runs in a handler that others are waiting for', async () => {
  const handlers = {
    import: { concurrency: 1, next: (_, { importAll }) => importAll(200) },
    saved: { concurrency: 2 },
  };
  const { cluster, emit, handled, losses } = await start(handlers, SMALL_BACKLOG);
  for (const id of numbers(3)) void emit('import', { id });
  await cluster.pass(10_000);
  expect(handled).toEqual({ import: 3, saved: 600 });
  expect(losses().filter(each => !each.includes('overdue'))).toEqual([]);
});

/** Makes 400 pages of the first. */
async function crawl({ depth }, { emit }) {
  if (depth < 3) for (const _ of numbers(7)) await emit('page', { depth: depth + 1 });
}

it.each([1, 4])('%i handlers that await emits of their own pattern do not wait for themselves', async concurrency => {
  const { cluster, emit, handled } = await start({ page: { concurrency, next: crawl } });
  await emit('page', { depth: 0 });
  await cluster.pass((400 * 20) / concurrency + 300);
  expect(handled.page).toBe(400);
});

it('a loop is paced by a handler that awaits an emit for the next one', async () => {
  const handlers = { saved: { concurrency: 2, next: (_, { emit }) => emit('indexed', {}) }, indexed: {} };
  const { cluster, importAll, handled, losses } = await start(handlers, SMALL_BACKLOG);
  void importAll(500);
  await cluster.pass(7_000);
  expect([handled, losses()]).toEqual([{ saved: 500, indexed: 500 }, []]);
});

it('a loop does not wait for handlers that go on only after it, as under fake timers', async () => {
  const gate = Promise.withResolvers();
  const { cluster, importAll, handled } = await start({ saved: { concurrency: 1, next: () => gate.promise } });
  const startedAt = cluster.network.now();
  await settle(
    cluster,
    importAll(600, id => ({ id })),
  );
  expect(cluster.network.now() - startedAt).toBeLessThan(1_000);
  gate.resolve();
  await cluster.pass(13_000, 20);
  expect(handled.saved).toBe(600);
});

it('a handler that has started at once does not wait for itself, also after an earlier backlog', async () => {
  const next = async ({ children = 0 }, { importAll }) => {
    const startedAt = cluster.network.now();
    await importAll(children, () => ({}));
    slowestMs = Math.max(slowestMs, cluster.network.now() - startedAt);
  };
  let slowestMs = 0;
  const { cluster, emit, handled } = await start({ saved: { concurrency: 1, next } });
  for (const _ of numbers(5)) await emit('saved', {});
  await cluster.pass(500);
  await emit('saved', { children: 400 });
  await cluster.pass(15_000, 5);
  expect(handled.saved).toBe(406);
  expect(slowestMs).toBeLessThan(1_000);
});

it('a loop does not wait for a virtual network that stands still', async () => {
  const cluster = createAppCluster();
  let handled = 0;
  const save = () => new Promise(setImmediate).then(() => handled++);
  const { client } = await startApp(cluster, 'shop', [on('saved', { concurrency: 1 }, save)]);
  await cluster.pass(1_000, 100);
  for (const count of [200, 200, 1_000, 1_000]) {
    for (const id of numbers(count)) await lastValueFrom(client.emit('saved', { id }));
    await cluster.network.run(10);
  }
  await expect.poll(() => handled, { timeout: 10_000 }).toBe(2_400);
});
