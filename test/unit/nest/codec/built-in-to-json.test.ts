import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { decodeEvent, encodeEvent } from '../../../../lib/index.js';

/** Each program runs in a context of its own, as under Jest, so that its changes to prototypes stay there. */
const sendResultOf = program => decodeEvent(encodeEvent('changed', runInNewContext(program))).data;

it.each([
  ['Date', '5', new Date(5)],
  ['Array', '1, 2', [1, 2]],
  ['Map', '[[1, 2]]', new Map([[1, 2]])],
  ['Set', '[1]', new Set([1])],
])('%s keeps its type if its prototype has toJSON(), but not if a subclass has', (type, args, expected) => {
  expect(sendResultOf(`${type}.prototype.toJSON = () => 'patched'; new ${type}(${args})`)).toEqual(expected);
  expect(sendResultOf(`new (class extends ${type} { toJSON() { return 'own'; } })(${args})`)).toBe('own');
});

it('an instance of any other class is sent as its toJSON() returns it', () => {
  expect(sendResultOf(`new (class { secret = 1; toJSON() { return 'own'; } })()`)).toBe('own');
});
