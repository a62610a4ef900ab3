import { expect, it, vi } from 'vitest';
import { connectTransactions, parseTransactions } from '../../../../lib/cache/nest/transaction-providers.js';
import { createParts } from '../cache-lab.js';

/** Connects a new cache. Returns a function that lists, for each transaction of that cache, whether it is a savepoint. */
function connect(database, cache = createParts()) {
  const { calls } = vi.spyOn(cache.writer, 'transaction').mock;
  connectTransactions(cache, database);
  return () => calls.map(([, traits]) => traits.isSavepoint);
}
const work = () => undefined;

it.each([
  ['transaction', 'getRepository', 'dataSource'],
  ['transaction', 'getRepository', 'connection'],
  ['transactional', 'fork', 'config'],
])('%s() of a class with %s() is followed in all managers with the same %s', (method, marker, field) => {
  const prototype = { [method]() {}, [marker]() {} };
  const [database, other] = [{}, {}];
  const managerOf = each => Object.assign(Object.create(prototype), { [field]: each });
  const begun = connect({ manager: managerOf(database) });
  for (const each of [database, other]) managerOf(each)[method](work);
  expect(begun()).toEqual([false]);
});

it('a mock of a manager is followed without a database', () => {
  const manager = Object.create({ transaction() {}, getRepository() {} });
  const begun = connect({ manager });
  manager.transaction(work);
  expect(begun()).toEqual([false]);
});

it.each([true, false])('a manager begins a savepoint if it is in a transaction: %s', answer => {
  const database = { transactional() {}, isInTransaction: () => answer };
  const begun = connect(database);
  database.transactional(work);
  expect(begun()).toEqual([answer]);
});

it('each open cache of a shared database follows it once', async () => {
  const database = { transaction() {} };
  const [closed, first, second] = [createParts(), createParts(), createParts()];
  await closed.node.close();
  const begun = [closed, first, second, second].map(cache => connect(database, cache));
  database.transaction(work);
  expect(begun.map(list => list().length)).toEqual([0, 1, 1, 1]);
});

it('a list of queries begins no transaction', () => {
  const database = { $transaction: () => 'result' };
  const begun = connect(database);
  expect([database.$transaction([]), begun()]).toEqual(['result', []]);
});

it.each([
  ['DB', /lists "DB", which is no singleton provider/],
  [Symbol('DB'), /lists Symbol\(DB\), which/],
  [Map, /lists Map, which/],
  [{}, /lists an object, which has no method transaction\(\)/],
])('a token without transactions is named in an error (%#)', (token, message) => {
  expect(() => connect(token)).toThrow(message);
});

it.each([['DB'], [[undefined]]])('the option "transactions" must list tokens: %j', value => {
  expect(() => parseTransactions(value)).toThrow('an array of injection tokens');
});
