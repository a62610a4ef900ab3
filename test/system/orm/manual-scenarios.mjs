import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { callAll } from './instances.mjs';

/** See `Plan` in app/manual.ts. */
const PLANS = ['route', 'job'].flatMap(caller => ['own', 'helper', 'callback'].map(form => ({ caller, form })));
const FORMS = { own: 'that it has begun', helper: 'that a helper has begun', callback: 'with a callback' };

let lastId = 0;

async function createProduct({ a }) {
  const id = ++lastId;
  await a.call('shop/create', id, 100);
  return id;
}

/** Also fills the caches. */
async function assertStock({ instances, a }, id, stock) {
  assert.equal(await a.call('shop/query', id), stock, 'The database has another stock.');
  await callAll(instances, 'probe/settle');
  assert.deepEqual(await callAll(instances, 'shop/stock', id), [stock, stock, stock]);
}

async function whileShoppersRead({ instances }, id, work) {
  const done = new AbortController();
  const shopping = instances.map(async each => {
    while (!done.signal.aborted) await each.call('shop/stock', id).then(() => sleep(5));
  });
  await Promise.all([work().finally(() => done.abort()), ...shopping]);
}

const IN_EACH_PLAN = {
  async 'loses none of 24 sales under a lock'(context, plan, id) {
    const { a, b } = context;
    const seller = async instance => {
      for (let sale = 0; sale < 6; sale++) await instance.call('shop/sell', plan, id, sale % 2 === 0 ? 15 : 0);
    };
    await whileShoppersRead(context, id, () => Promise.all([a, a, b, b].map(seller)));
    await assertStock(context, id, 76);
  },

  async 'leaves no old row after its commit'(context, plan, id) {
    const { a } = context;
    await a.whilePaused([a.call('shop/restock', plan, id, 5)], () => assertStock(context, id, 100));
    await assertStock(context, id, 5);
  },

  async 'shows no row before or after its rollback'(context, plan, id) {
    const { a } = context;
    const [seen] = await a.whilePaused([a.call('shop/tryOut', plan, id, 5)], () => assertStock(context, id, 100));
    assert.equal(seen, 5);
    await assertStock(context, id, 100);
  },

  async 'reads its snapshot, and leaves no row of it'(context, plan, id) {
    const { a, b } = context;
    const [seen] = await a.whilePaused([a.call('shop/report', plan, id)], async () => {
      await b.call('shop/save', id, 5);
      await b.call('probe/settle');
    });
    assert.equal(seen, 100);
    await assertStock(context, id, 5);
  },

  async 'gets a hit for what an earlier one has loaded'({ a }, plan, id) {
    await a.call('shop/browse', plan, id);
    const loads = await a.count('loads');
    assert.equal(await a.call('shop/browse', plan, id), 100);
    assert.equal(await a.count('loads'), loads);
  },
};

/** Transactions that the application begins and ends by itself. */
export const MANUAL = [
  ...PLANS.flatMap(plan =>
    Object.entries(IN_EACH_PLAN).map(([title, run]) => ({
      title: `a ${plan.caller} in a transaction ${FORMS[plan.form]} ${title}`,
      run: async context => run(context, plan, await createProduct(context)),
    })),
  ),
  {
    title: 'sales that hold their lock for 1.2 s lose none',
    async run(context) {
      const id = await createProduct(context);
      await whileShoppersRead(context, id, () => callAll(context.instances, 'shop/sell', PLANS[0], id, 1_200));
      await assertStock(context, id, 97);
    },
  },
  {
    title: 'a row of a savepoint that was rolled back is not served',
    async run(context) {
      const id = await createProduct(context);
      await context.a.call('shop/tryOutInSavepoint', id, 5);
      await assertStock(context, id, 100);
    },
  },
  {
    title: 'a test that rolls its case back leaves none of the rows that its requests have read',
    async run(context) {
      const { a } = context;
      const [seeded, saved] = [await createProduct(context), await createProduct(context)];
      await a.call('shop/beginCase', seeded, 5);
      assert.equal(await a.call('shop/stockInCase', seeded), 5);
      await a.call('shop/saveInCase', saved, 6);
      assert.equal(await a.call('shop/stockInCase', saved), 6);
      await a.call('shop/endCase');
      for (const id of [seeded, saved]) await assertStock(context, id, 100);
    },
  },
  {
    title: 'the next requests of a connection hit, although an earlier one never ends its transaction',
    async run(context) {
      const { a } = context;
      const id = await createProduct(context);
      await a.call('shop/abandon', id, 5);
      await assertStock(context, id, 100);
      const loads = await a.count('loads');
      for (let request = 0; request < 10; request++) assert.equal(await a.call('shop/stock', id), 100);
      assert.equal(await a.count('loads'), loads);
    },
  },
];
