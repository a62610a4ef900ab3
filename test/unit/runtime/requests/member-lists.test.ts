import { expect, it } from 'vitest';
import { GwyhBusyError, GwyhNoHandlerError, GwyhTimeoutError } from '../../../../lib/runtime/index.js';
import { Scheduler } from '../../../../lib/runtime/messaging/scheduler.js';
import { AllCaller } from '../../../../lib/runtime/requests/call-all.js';
import { WaitList } from '../../../../lib/runtime/requests/wait-list.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

const QUERY = { handler: { name: 'job' }, startedAt: 0, timeoutMs: 9_000 };
const OTHERS = { includeSelf: false };

/** The members `a`, `b` and so on came up at 0 ms. Each that is asked runs its `answer` at once. */
function setUp(specs, joinedAt = 0) {
  const network = new VirtualNetwork();
  const scheduler = new Scheduler(network);
  const all = specs.map((spec, i) => ({ id: 'abcd'[i], state: 'up', changedAt: 0, tags: {}, matches: true, ...spec }));
  const member = id => all.find(each => each.id === id);
  const engine = { members: all, member };
  const asked = [];
  const knowsAllMembers = now => now >= joinedAt;
  const caller = new AllCaller(
    {
      engine,
      scheduler,
      join: { knowsAllMembers },
      describe: id => ({ id, state: 'up', tags: {} }),
      labels: { labelOf: id => id },
      router: {
        check: (_query, id) => (member(id).matches ? {} : 'none'),
        matches: (_query, { id }) => member(id).matches,
      },
      directory: {
        isEnding: id => member(id).isEnding,
        fetchIfUnknown: id => member(id).isUnknown,
        profileOf: id => ({ tags: member(id).tags, catalog: { serves: () => !member(id).isUnknown } }),
      },
    },
    {
      waitList: new WaitList(scheduler, knowsAllMembers),
      reserve() {},
      release() {},
      start({ member: id }, _mode, observer) {
        asked.push(id);
        (member(id).answer ?? observer.complete)(observer, member(id));
        return () => {};
      },
    },
  );
  return { network, engine, caller, asked };
}

it.each([
  [{}, 9_000, 0, 'ab'],
  [{ isUnknown: true }, 9_000, 2_000, 'a'],
  [{ isUnknown: true, changedAt: -1_500 }, 9_000, 500, 'a'],
  [{ isUnknown: true }, 300, 300, 'a'],
])(
  'beside a member with %j and with a timeout of %i ms, the members are listed after %i ms',
  async (b, timeoutMs, ms, ids) => {
    const { network, caller } = setUp([{}, b]);
    const found = await network.until(caller.find({ ...QUERY, timeoutMs }, OTHERS));
    expect([network.now(), found.map(({ id }) => id).join('')]).toEqual([ms, ids]);
  },
);

it('a call for all members waits for no profile, and skips an ending member unless it is named', async () => {
  const { caller, asked } = setUp([{ isUnknown: true }, { isEnding: true }]);
  for (const member of [undefined, 'b']) await caller.call({ ...QUERY, member }, OTHERS);
  expect(asked).toEqual(['a', 'b']);
});

it.each([
  [
    undefined,
    [
      ['a', 'up', undefined],
      ['b', 'down', 'GwyhMemberLostError'],
    ],
  ],
  ['a', [['a', 'up', undefined]]],
])(
  'a matching member that crashes while a call for %s waits has an error, and one that leaves has none',
  async (member, expected) => {
    const { network, engine, caller, asked } = setUp([{}, {}, {}, { matches: false }], 100);
    const calling = caller.call({ ...QUERY, member }, OTHERS);
    for (const [i, state] of ['up', 'down', 'left', 'down'].entries()) engine.members[i].state = state;
    engine.members = engine.members.slice(0, 1);
    const results = await network.until(calling);
    network.advance(10_000);
    expect([results.map(each => [each.member.id, each.member.state, each.error?.name]), asked]).toEqual([
      expected,
      ['a'],
    ]);
  },
);

it.each([
  [GwyhNoHandlerError, false, 0],
  [GwyhBusyError, false, 0],
  [GwyhTimeoutError, false, 1],
  [GwyhBusyError, true, 1],
])('a refusal is no result if its member has turned out not to match (%#)', async (ErrorClass, matches, count) => {
  function answer(observer, member) {
    Object.assign(member, { matches, tags: { late: '' } });
    observer.error(new ErrorClass('job', 'a', ''));
  }
  const results = await setUp([{ answer }]).caller.call(QUERY, OTHERS);
  expect(results.map(({ member }) => member.tags)).toEqual(Array(count).fill({ late: '' }));
});

it('no further member is asked once a result has aborted the call, and none if it was aborted before', async () => {
  const { caller, asked } = setUp([{}, {}]);
  const controller = new AbortController();
  const options = { ...OTHERS, signal: controller.signal, onResult: () => controller.abort('enough') };
  for (let i = 0; i < 2; i++) await expect(caller.call(QUERY, options)).rejects.toBe('enough');
  expect(asked).toEqual(['a']);
});

it('a call that waits fails when the node closes', async () => {
  const { network, caller, asked } = setUp([{}], 100);
  const calling = caller.call(QUERY, OTHERS);
  caller.close();
  network.advance(1_000);
  await expect(calling).rejects.toThrow('The node was closed.');
  expect(asked).toEqual([]);
});
