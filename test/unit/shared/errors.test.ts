import { expect, it } from 'vitest';
import * as cache from '../../../lib/cache/index.js';
import * as main from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

const { GwyhArgumentError, GwyhError, GwyhNode, GwyhOptionsError } = main;
const createNode = () => new GwyhNode({ network: new VirtualNetwork() });
const handler = () => undefined;

function errorOf(call: () => unknown): Error {
  try {
    call();
  } catch (error) {
    return error as Error;
  }
  throw new Error('The call did not throw.');
}

it('every exported error class extends GwyhError', () => {
  const classes = Object.entries({ ...main, ...cache }).filter(([name]) => /^Gwyh.+Error$/.test(name));
  expect(classes.length).toBeGreaterThan(16);
  expect(classes.filter(([, type]) => !((type as typeof Error).prototype instanceof GwyhError))).toEqual([]);
});

it('an invalid argument is reported as one, and is still a GwyhOptionsError', () => {
  const error = errorOf(() => createNode().serve('', handler));
  expect(error).toBeInstanceOf(GwyhArgumentError);
  expect(error).toBeInstanceOf(GwyhOptionsError);
  expect(error).toMatchObject({ name: 'GwyhArgumentError', option: 'name' });
  expect(error.message).toMatch(/^Argument "name" cannot be "": /);
});

it('an invalid option is not reported as an argument', () => {
  const error = errorOf(() => createNode().serve('a', handler, { namespace: '\0' }));
  expect(error).not.toBeInstanceOf(GwyhArgumentError);
  expect(error.message).toMatch(/^Option "namespace" /);
});

it.each<[string, (name: string) => unknown]>([
  ['request name', name => createNode().serve(name, handler)],
  ['channel name', name => createNode().channel(name)],
  ['option name', name => new GwyhNode({ [name]: 1 })],
  ['pattern', name => main.encodeEvent(name, Symbol('cannot be encoded'))],
])('an overlong %s is shortened in the message', (_, call) => {
  const { message } = errorOf(() => call('n'.repeat(5_000)));
  expect(message).toContain('n... (4800 more characters)');
  expect(message.length).toBeLessThan(1_000);
});

it.each(['nest', 'gwyh', 'gwyh.cache', 'gwyh.queue:mailers', 'gwyh-next'])(
  'serve() refuses the namespace %s',
  namespace => {
    expect(() => createNode().serve('a', handler, { namespace })).toThrow(`"${namespace}": it is reserved`);
  },
);

it('names that only resemble reserved ones are accepted', () => {
  const node = createNode();
  for (const namespace of ['nested', 'my-gwyh']) node.serve('a', handler, { namespace });
  expect(node.statistics().patterns.map(({ pattern }) => pattern)).toEqual(['nested:a', 'my-gwyh:a']);
});
