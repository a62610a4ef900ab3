import { beforeEach, expect, it } from 'vitest';
import { connectTransactions, parseTransactions } from '../../../../lib/cache/nest/transaction-providers.js';
import { scriptNode } from '../scripted-node.js';

let begun;
beforeEach(() => (begun = []));

function createFollower(name = 'cache') {
  const { node } = scriptNode();
  const transaction = (work, traits) => begun.push(traits.isSavepoint ? `${name} savepoint` : name) && work;
  return { node, writer: { transaction } };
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
  connectTransactions(createFollower(), { manager: managerOf(database) });
  for (const each of [database, other]) managerOf(each)[method](work);
  expect(begun).toEqual(['cache']);
});

it('a mock of a manager is followed without a database', () => {
  const manager = Object.create({ transaction() {}, getRepository() {} });
  connectTransactions(createFollower(), { manager });
  manager.transaction(work);
  expect(begun).toEqual(['cache']);
});

it.each([
  [true, 'cache savepoint'],
  [false, 'cache'],
])('a manager whose isInTransaction() is %s begins a "%s"', (answer, expected) => {
  const database = { transactional() {}, isInTransaction: () => answer };
  connectTransactions(createFollower(), database);
  database.transactional(work);
  expect(begun).toEqual([expected]);
});

it('each open cache of a shared database follows it once', () => {
  const database = { transaction() {} };
  const [closed, first, second] = ['closed', 'first', 'second'].map(createFollower);
  for (const cache of [closed, first, second]) cache.writer.transaction = run => [begun.push(cache), run()];
  connectTransactions(closed, database);
  closed.node.isClosed = true;
  for (const each of [first, second, second]) connectTransactions(each, database);
  database.transaction(work);
  expect(begun.map(cache => [first, second].indexOf(cache))).toEqual([0, 1]);
});

it('a list of queries begins no transaction', () => {
  const database = { $transaction: () => 'result' };
  connectTransactions(createFollower(), database);
  expect([database.$transaction([]), begun]).toEqual(['result', []]);
});

it.each([
  ['DB', /lists "DB", which is no singleton provider/],
  [Symbol('DB'), /lists Symbol\(DB\), which/],
  [Map, /lists Map, which/],
  [{}, /lists an object, which has no method transaction\(\)/],
])('a token without transactions is named in an error (%#)', (token, message) => {
  expect(() => connectTransactions(createFollower(), token)).toThrow(message);
});

it.each([['DB'], [[undefined]]])('the option "transactions" must list tokens: %j', value => {
  expect(() => parseTransactions(value)).toThrow('an array of injection tokens');
});
