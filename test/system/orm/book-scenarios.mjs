// The scenarios for the applications of docs/guides/orms.md.
import assert from 'node:assert/strict';
import { callAll, countAll, until } from './instances.mjs';

const ISBN = '978';

/** Compares the replies byte for byte, and returns the book. Also fills the caches. */
async function assertSameAsUncached(instances) {
  await callAll(instances, 'probe/settle');
  const expected = await instances[0].reply('callers/findUncached', ISBN);
  assert.doesNotMatch(expected, /secret/);
  for (const each of instances) assert.equal(await each.reply('books/findOne', ISBN), expected);
  return JSON.parse(expected).result;
}

export const BOOKS = [
  {
    title: 'one instance loads a book for all, and each replies as without a cache, hiding the password',
    async run({ instances, a }) {
      // On a busy machine, a home may answer too late.
      await until(async () => {
        await a.call('books/retitle', ISBN, 'Persuasion');
        const before = await countAll(instances, 'loads');
        const { title, author, price } = await assertSameAsUncached(instances);
        assert.deepEqual([title, author.name], ['Persuasion', 'Austen']);
        assert.match(JSON.stringify(price), /"12.34"/);
        return (await countAll(instances, 'loads')) === before + 1;
      });
    },
  },
  {
    title: 'a caller that modifies its copy does not change the cached book',
    async run({ instances }) {
      await callAll(instances, 'callers/modifyResult', ISBN);
      await assertSameAsUncached(instances);
    },
  },
  {
    title: 'verify finds no difference in a loaded or a fetched book',
    async run({ instances }) {
      for (const each of instances) {
        await until(async () => {
          await each.call('callers/readRepeatedly', ISBN, 200);
          return (await each.count('matchedChecks')) > 0;
        });
        assert.equal(await each.count('matchedChecks'), await each.count('checks'));
      }
    },
  },
  ...[false, true].map(rollBack => ({
    title: `only the committed book is served before and after a ${rollBack ? 'rollback' : 'commit'}`,
    async run({ instances, a }) {
      await a.call('books/retitle', ISBN, 'Old');
      const transaction = a.call('callers/retitleAndPause', ISBN, 'New', rollBack);
      const [seen] = await a.whilePaused([transaction], () => assertSameAsUncached(instances));
      assert.equal(seen, rollBack ? undefined : 'New');
      assert.equal((await assertSameAsUncached(instances)).title, rollBack ? 'Old' : 'New');
    },
  })),
  {
    title: 'a missing book is null on each instance',
    async run({ instances }) {
      assert.deepEqual(await callAll(instances, 'books/findOne', 'unknown'), [null, null, null]);
    },
  },
  {
    title: 'each form of a result is cached with its class, or draws a warning and has a remedy',
    async run({ a }) {
      await a.call('callers/checkForms');
      await a.call('books/retitle', ISBN, 'Emma');
    },
  },
];

export const TAGGED_BOOKS = [
  ...BOOKS,
  {
    title: 'a change of its author drops the book, in a transaction or without one',
    async run({ instances, a, b }) {
      await a.call('books/correct', ISBN, 'Villette', 'Bell');
      assert.equal((await assertSameAsUncached(instances)).author.name, 'Bell');
      await b.call('books/renameAuthor', 1, 'Brontë');
      assert.equal((await assertSameAsUncached(instances)).author.name, 'Brontë');
    },
  },
];

export const MONGOOSE_BOOKS = [
  ...BOOKS,
  {
    title: 'the $clone() of a cached document saves its changes, and keeps them from other callers',
    async run({ a }) {
      assert.deepEqual(await a.call('documents/saveGenreOnCopy', ISBN, 'novel'), []);
      assert.deepEqual((await a.call('callers/findUncached', ISBN)).genres, ['novel']);
    },
  },
];
