// Copied into the application that `nest new` generates, and run by its Jest.
const ENTRY_POINTS = ['nestjs-gwyh', 'nestjs-gwyh/node', 'nestjs-gwyh/cache', 'nestjs-gwyh/testing'];

afterEach(() => {
  for (const name of ENTRY_POINTS) jest.dontMock(name);
  jest.resetModules();
});

it.each([
  ['nestjs-gwyh', 'GwyhClientProxy', 'emit'],
  ['nestjs-gwyh', 'GwyhNode', 'members'],
  ['nestjs-gwyh/node', 'GwyhNode', 'members'],
  ['nestjs-gwyh/cache', 'GwyhCache', 'wrap'],
  ['nestjs-gwyh/testing', 'VirtualNetwork', 'until'],
])('an automock of %s replaces %s.%s()', (entryPoint, name, method) => {
  jest.doMock(entryPoint);
  const Mock = require(entryPoint)[name];
  expect(jest.isMockFunction(new Mock()[method])).toBe(true);
});

it('a mock of nestjs-gwyh/node also replaces what nestjs-gwyh re-exports', () => {
  const GwyhNode = jest.fn();
  jest.doMock('nestjs-gwyh/node', () => ({ ...jest.requireActual('nestjs-gwyh/node'), GwyhNode }));
  expect(require('nestjs-gwyh').GwyhNode).toBe(GwyhNode);
});

it('a mock of nestjs-gwyh leaves nestjs-gwyh/node as it is', () => {
  jest.doMock('nestjs-gwyh', () => ({}));
  expect(require('nestjs-gwyh/node').GwyhNode.name).toBe('GwyhNode');
});

it('a spy replaces an exported function', () => {
  jest.spyOn(require('nestjs-gwyh'), 'decodeEvent').mockReturnValue('replaced');
  expect(require('nestjs-gwyh').decodeEvent()).toBe('replaced');
});
