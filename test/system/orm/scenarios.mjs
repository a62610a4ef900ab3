import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { callAll, countAll, POOL_SIZE, until } from './instances.mjs';

/** Three times as many as the three instances have connections. */
const CLIENTS = 9 * POOL_SIZE;

const times = (length, create) => Array.from({ length }, (_, index) => create(index));

async function createAccount(sql) {
  return (await sql('INSERT INTO account (balance) VALUES (100) RETURNING id'))[0].id;
}

/** Also fills the caches. */
async function assertServed(instances, call, expected) {
  await callAll(instances, 'probe/settle');
  assert.deepEqual(await callAll(instances, ...call), [expected, expected, expected]);
}

async function assertCommittedAndServed({ instances, sql }, id, balance) {
  assert.deepEqual(await sql(`SELECT balance FROM account WHERE id = ${id}`), [{ balance }]);
  await assertServed(instances, ['accounts/findOne', id], { id, balance });
}

/** `inTransaction` scenarios run once for each way to begin one. Those with `needsDefaults` fail with `--opt-out`. */
export const BANK = [
  {
    title: 'an update that ends with findOne() returns the new row',
    async run({ instances, a, sql }) {
      const id = await createAccount(sql);
      await callAll(instances, 'accounts/findOne', id);
      assert.deepEqual(await a.call('accounts/update', id, 5), { id, balance: 5 });
      await assertCommittedAndServed({ instances, sql }, id, 5);
    },
  },
  {
    title: 'an update that loads, changes and saves writes the current row',
    async run({ instances, a, sql }) {
      const id = await createAccount(sql);
      await callAll(instances, 'accounts/findOne', id);
      // Like a write whose invalidation is still on its way.
      await sql(`UPDATE account SET balance = 200 WHERE id = ${id}`);
      await a.call('accounts/deposit', id, 5);
      await assertCommittedAndServed({ instances, sql }, id, 205);
    },
  },
  {
    title: 'a cached method is invalidated with the cached method that it calls',
    async run({ instances, a, sql }) {
      const id = await createAccount(sql);
      await assertServed(instances, ['accounts/balance', id], 100);
      await a.call('accounts/update', id, 5);
      await assertServed(instances, ['accounts/balance', id], 5);
    },
  },
  {
    title: 'a SERIALIZABLE sale that reads a cached stock does not undo a concurrent sale',
    needsDefaults: true,
    async run({ instances, a, b, sql }) {
      const id = await createAccount(sql);
      await assertServed(instances, ['accounts/balance', id], 100);
      const sale = a.call('bank/sell', id, { pause: true }).catch(() => a.call('bank/sell', id));
      await a.whilePaused([sale], () => b.call('bank/sell', id));
      await assertCommittedAndServed({ instances, sql }, id, 98);
    },
  },
  ...[false, true].map(rollBack => ({
    title: `only committed values are served before and after a ${rollBack ? 'rollback' : 'commit'}`,
    inTransaction: true,
    needsDefaults: true,
    async run({ instances, a, sql, way }) {
      const id = await createAccount(sql);
      const deposit = a.call('bank/deposit', way, id, 5, { pause: true, rollBack });
      const [seen] = await a.whilePaused([deposit], () => assertCommittedAndServed({ instances, sql }, id, 100));
      assert.deepEqual(seen, rollBack ? undefined : [105, 105]);
      await assertCommittedAndServed({ instances, sql }, id, rollBack ? 100 : 105);
    },
  })),
  ...['savepoint', 'transaction'].map(rolledBack => ({
    title: `a new row is not served after the rollback of its ${rolledBack}`,
    inTransaction: true,
    needsDefaults: true,
    async run({ instances, a, sql, way }) {
      const unusedId = -(await createAccount(sql));
      await a.call('bank/createAndRollBack', way, unusedId, rolledBack);
      await assertServed(instances, ['accounts/balance', unusedId], undefined);
    },
  })),
  {
    title: 'an invalidation is sent at once, and at the end of each transaction around it',
    inTransaction: true,
    needsDefaults: true,
    async run({ a, sql, way }) {
      const id = await createAccount(sql);
      const before = await a.count('sent');
      await a.call('bank/deposit', way, id, 5);
      const transactions = way === 'a QueryRunner in cache.transaction()' ? 2 : 1;
      assert.equal((await a.count('sent')) - before, 1 + transactions);
    },
  },
  {
    title: 'a transaction gets a hit for what an earlier one has loaded',
    inTransaction: true,
    async run({ a, sql, way }) {
      const id = await createAccount(sql);
      await a.call('bank/balance', way, id);
      const loads = await a.count('loads');
      assert.equal(await a.call('bank/balance', way, id), 100);
      assert.equal(await a.count('loads'), loads);
    },
  },
  {
    title: 'with staleMs and row-level security, each tenant gets its own rows',
    inTransaction: true,
    needsDefaults: true,
    async run({ a, way }) {
      const wrong = [];
      const client = async index => {
        const tenant = 'abc'[index % 3];
        for (let round = 0; round < 10; round++) {
          const rows = await a.call('bank/notes', way, tenant);
          if (rows.length !== 1 || rows[0].tenant !== tenant) wrong.push({ tenant, rows });
        }
      };
      await Promise.all(times(3 * POOL_SIZE, client));
      assert.equal(wrong.length, 0, `${wrong.length} replies are wrong, such as ${JSON.stringify(wrong[0])}.`);
      assert.equal(await a.count('staleHits'), 0);
    },
  },
  {
    title: 'concurrent readers, writers, savepoints and rollbacks lose no write and leave no old value',
    inTransaction: true,
    async run({ instances, sql, way }) {
      const ids = [await createAccount(sql), await createAccount(sql)];
      const balances = new Map(ids.map(id => [id, 100]));
      // An odd amount is always rolled back.
      async function write(instance, id, turn) {
        const rollBack = turn % 4 === 0;
        const bonus = [undefined, { amount: 10, rollBack: false }, { amount: 11, rollBack: true }][turn % 3];
        await instance.call('bank/deposit', way, id, rollBack ? 1 : 2, { rollBack, bonus });
        if (!rollBack) balances.set(id, balances.get(id) + 2 + (bonus?.rollBack === false ? 10 : 0));
      }
      let writes = 0;
      async function client(index) {
        const [instance, id] = [instances[index % 3], ids[index % 2]];
        for (let step = Math.floor(index / 6), end = step + 3; step < end; step++) {
          if (step % 3 === 0) {
            await write(instance, id, writes++);
            continue;
          }
          const read = step % 3 === 1 ? ['accounts/balance', id] : ['bank/balance', way, id];
          assert.equal((await instance.call(...read)) % 2, 0, 'A reader got a value that was rolled back.');
        }
      }
      // Each write repairs an old value, so only the end of a round can show one.
      for (let round = 0; round < 3; round++) {
        await Promise.all(times(CLIENTS, client));
        for (const [id, balance] of balances) {
          await assertCommittedAndServed({ instances, sql }, id, balance);
          await assertServed(instances, ['accounts/balance', id], balance);
        }
      }
    },
  },
  {
    title: 'transactions that hold all connections do not wait for a load that needs one',
    inTransaction: true,
    needsDefaults: true,
    async run({ a, sql, way }) {
      const id = await createAccount(sql);
      const loads = await a.count('loads');
      const transactions = times(POOL_SIZE, () => a.call('bank/balance', way, id, { pause: true }));
      let read;
      const balances = await a.whilePaused(transactions, () => {
        read = a.call('accounts/balance', id).catch(error => error);
        return until(async () => (await a.count('loads')) > loads);
      });
      assert.deepEqual(new Set([...balances, await read]), new Set([100]));
    },
  },
];

/** Deposits 5 into an account of 100, and runs `meanwhile` between the invalidation and the transaction's end. */
async function depositUnfollowed(instance, { path, id, rollBack }, meanwhile) {
  const deposit = instance.call(path, id, 5, rollBack).catch(error => error.message);
  const [reply] = await instance.whilePaused([deposit], meanwhile);
  if (rollBack) assert.match(reply, /rolled back/);
  else assert.equal(reply, 105);
}

const rightAtReply = (form, path, rollBack) => ({
  title: `${form}: only committed values are served before a ${rollBack ? 'rollback' : 'commit'}, and at the reply`,
  needsDefaults: true,
  async run({ instances, a, sql }) {
    const id = await createAccount(sql);
    await depositUnfollowed(a, { path, id, rollBack }, () => assertCommittedAndServed({ instances, sql }, id, 100));
    await assertCommittedAndServed({ instances, sql }, id, rollBack ? 100 : 105);
    await assertServed(instances, ['accounts/balance', id], rollBack ? 100 : 105);
  },
});

const rightAfterOwnEnd = rollBack => ({
  title: `a handler that reads before and after its ${rollBack ? 'rollback' : 'commit'} gets the committed row`,
  needsDefaults: true,
  async run({ a, sql }) {
    const balances = await a.call('unfollowed/read-twice', await createAccount(sql), 5, rollBack);
    assert.deepEqual(balances, rollBack ? [105, 100] : [100, 105]);
  },
});

/** Transactions that the cache does not follow. */
export const UNFOLLOWED = [
  ...[false, true].flatMap(rollBack => [
    rightAtReply('a helper', 'unfollowed/helper', rollBack),
    rightAtReply('an interceptor', 'unfollowed/interceptor', rollBack),
    rightAfterOwnEnd(rollBack),
  ]),
  {
    title: 'a job: committed values are served within seconds of a commit or a rollback',
    needsDefaults: true,
    async run({ instances, a, sql }) {
      const [committed, rolledBack] = [await createAccount(sql), await createAccount(sql)];
      const startedAt = performance.now();
      for (const id of [committed, rolledBack]) {
        await depositUnfollowed(a, { path: 'unfollowed/job', id, rollBack: id === rolledBack }, async () => {
          await a.call('probe/settle');
          await callAll(instances, 'accounts/balance', id);
        });
      }
      // A recheck comes after a second, or at most four times as late as the load.
      await sleep(Math.max(1_000, 3 * (performance.now() - startedAt)));
      await assertServed(instances, ['accounts/balance', committed], 105);
      await assertServed(instances, ['accounts/balance', rolledBack], 100);
    },
  },
];

export const TYPEORM_BANK = [...BANK, ...UNFOLLOWED, rightAtReply('a subscriber', 'subscriber/deposit', false)];

/** The limits that the documentation states for MikroORM, and their remedies. */
const IDENTITY_MAP = [
  { options: {}, isOld: true },
  { options: { refresh: true }, isOld: false },
  { options: { disableIdentityMap: true }, isOld: false },
].flatMap(({ options, isOld }) => [
  {
    title: `a loader with ${JSON.stringify(options)} caches ${isOld ? "its request's old entity" : 'the current row'}`,
    async run({ a, b, sql }) {
      const id = await createAccount(sql);
      await a.whilePaused([a.call('mikroOrm/findAfterOwnQuery', id, options)], async () => {
        await b.call('accounts/update', id, 5);
        await b.call('probe/settle');
      });
      assert.equal((await a.call('mikroOrm/findOne', id, options)).balance, isOld ? 100 : 5);
    },
  },
  {
    title: `a loader with ${JSON.stringify(options)} hides what its request changes later`,
    async run({ a, sql }) {
      const id = await createAccount(sql);
      await a.whilePaused([a.call('mikroOrm/changeAfterFind', id, options)], async () => {
        assert.equal((await a.call('mikroOrm/findOne', id, options)).balance, 100);
      });
    },
  },
]);

export const MIKRO_ORM = [...BANK, ...IDENTITY_MAP];

/** Comes last, because it stops an instance. */
export const DEPLOY = {
  title: 'a deploy in the middle of an import leaves no old row',
  async run({ instances, a, b, sql }) {
    const id = await createAccount(sql);
    const stopping = instances.at(-1);
    await assertServed(instances, ['accounts/balance', id], 100);
    await stopping.call('accounts/startImport', id, 5);
    await until(async () => (await stopping.count('paused')) === 1);
    await stopping.stop('SIGTERM');
    await until(async () => (await callAll([a, b], 'accounts/balance', id)).every(balance => balance === 5));
  },
};

const PRODUCTS = [
  {
    title: 'all instances serve what one has created, updated or removed',
    async run({ instances, a, b }) {
      async function assertCached(product) {
        await assertServed(instances, ['products/findAll'], [product]);
        await assertServed(instances, ['products/findOne', product.id], product);
        // The write's recheck may come between the two counts.
        await until(async () => {
          const loads = await a.count('loads');
          await Promise.all([a.call('products/findAll'), a.call('products/findOne', product.id)]);
          return (await a.count('loads')) === loads;
        });
      }
      await assertServed(instances, ['products/findAll'], []);
      await assert.rejects(b.call('products/findOne', 1), /EntityNotFound/);
      await a.call('products/create', 'Tea');
      await assertCached({ id: 1, name: 'Tea' });
      await b.call('products/update', 1, 'Coffee');
      await assertCached({ id: 1, name: 'Coffee' });
      await a.call('products/remove', 1);
      await assertServed(instances, ['products/findAll'], []);
      await assert.rejects(b.call('products/findOne', 1), /EntityNotFound/);
    },
  },
];

export const GUIDE = [
  ...PRODUCTS,
  {
    title: '100 transactions on a pool of ten load a rate on their own connections',
    async run({ a }) {
      assert.deepEqual(await a.call('bursts/placeOrders', 100, 'CL'), Array(100).fill(19));
    },
  },
  {
    title: 'with verify: 0.01, 100 transactions read a cached rate whose loader needs the pool',
    async run({ a }) {
      await a.call('bursts/findPercent', 'CL');
      assert.deepEqual(await a.call('bursts/readThroughPool', 100, 'CL'), Array(100).fill(19));
    },
  },
];

export const REVIVE = [
  ...PRODUCTS,
  {
    title: 'with revive, one instance loads a product for all, and each hides its excluded field',
    async run({ instances, sql }) {
      // On a busy machine, a home may answer too late.
      await until(async () => {
        const [{ id }] = await sql(`INSERT INTO product (name, cost) VALUES ('Cocoa', 7) RETURNING id`);
        const before = await countAll(instances, 'loads');
        await assertServed(instances, ['products/findOne', id], { id, name: 'Cocoa' });
        await assertServed(instances, ['products/findCost', id], 7);
        return (await countAll(instances, 'loads')) === before + 1;
      });
    },
  },
];
