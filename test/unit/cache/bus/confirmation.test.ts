import { beforeEach, describe, expect, it, vi } from 'vitest';
import { ALL } from '../../../../lib/cache/base/invalidation.js';
import { Confirmation } from '../../../../lib/cache/bus/confirmation.js';
import { Departures } from '../../../../lib/cache/bus/departures.js';
import { GwyhNoHandlerError, GwyhNotReadyError } from '../../../../lib/runtime/index.js';
import { follow, scriptNode } from '../scripted-node.js';

let node, clock, internals, confirmation, answers;
beforeEach(() => {
  ({ node, clock, internals } = scriptNode({ requestAll: vi.fn<(...args) => unknown>(requestAll) }));
  confirmation = new Confirmation(node, new Departures(node), () => undefined);
});

/** Each of `answers` is a member's error, undefined for its confirmation, or "silent". */
function requestAll(_name, _payload, { onAsk, onResult, signal }) {
  const all = Object.entries(answers).map(([id, error]) => ({ member: { id }, error }));
  const results = all.filter(({ error }) => error !== 'silent');
  onAsk(all.map(({ member }) => member));
  results.forEach(onResult);
  if (results.length === all.length) return Promise.resolve(results);
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('aborted'))));
}
async function confirm(list, timeoutMs = 10_000) {
  answers = list;
  const state = follow(confirmation.confirm('cache', ALL, timeoutMs));
  await clock.run(0);
  return state;
}

describe('a confirmation', () => {
  it('takes a member without a cache, or that has ended, as confirmed', async () => {
    internals.hasEnded = id => id === 'd';
    const state = await confirm({
      a: undefined,
      b: new GwyhNoHandlerError('x'),
      d: new Error(),
    });
    expect(state).toEqual({ isDone: true });
  });

  it('fails at once with the members that have not confirmed', async () => {
    const member = { id: 'b', service: 'shop', host: 'web-1' };
    node.requestAll.mockResolvedValue([
      { member: { id: 'a' }, error: new RangeError() },
      { member, error: new TypeError() },
    ]);
    const { error } = await confirm({});
    expect(error.message).toContain('by node a (RangeError), node b ("shop" on "web-1", TypeError).');
    expect(error.unconfirmed).toHaveLength(2);
  });

  it('stops waiting when all silent members have ended, as the others witness', async () => {
    const ended = new Set(['c']);
    internals.hasEnded = (id, answered) => ended.has(id) && answered().join() === 'a';
    const state = await confirm({ a: undefined, b: new Error(), c: 'silent', d: 'silent' });
    await clock.run(250);
    expect(state.isDone).toBe(false);
    ended.add('d');
    await clock.run(50);
    expect(state.error.unconfirmed).toMatchObject([{ member: { id: 'b' } }]);
  });

  it('leaves no timer behind', async () => {
    await confirm({ a: undefined });
    const schedule = vi.spyOn(clock, 'schedule');
    clock.advance(1_000);
    expect(schedule).not.toHaveBeenCalled();
  });

  it('fails with the error of the node', async () => {
    node.requestAll.mockRejectedValue(new Error('closed'));
    expect((await confirm({})).error.message).toBe('closed');
  });
});

describe('before the join, a confirmation', () => {
  beforeEach(() => (internals.explainFailedJoin = () => 'No seed answers.'));

  it('asks again with the rest of its time', async () => {
    node.ready = vi.fn<(...args) => unknown>(async () => {
      clock.advance(300);
      internals.explainFailedJoin = () => undefined;
    });
    await confirm({}, 1_000);
    await clock.run(0);
    expect(node.ready.mock.calls).toEqual([[{ timeoutMs: 1_000 }]]);
    expect(node.requestAll.mock.calls.map(([, , { timeoutMs }]) => timeoutMs)).toEqual([1_000, 700]);
  });

  it.each([
    [new GwyhNotReadyError('late'), /never joined\. No seed answers\.$/],
    [new Error('closed'), /^closed$/],
  ])('fails if the wait ends with %s', async (error, message) => {
    node.ready = () => Promise.reject(error);
    expect((await confirm({})).error.message).toMatch(message);
  });

  it('does not wait if a member has answered', async () => {
    expect(await confirm({ a: undefined })).toEqual({ isDone: true });
  });
});
