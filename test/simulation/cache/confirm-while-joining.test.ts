import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GWYH_VISITOR } from '../../../lib/runtime/index.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';

/** Returns a caller that lists the member, and whose calls wait for five seconds, because newcomers keep arriving. */
async function startCaller(memberOptions = {}) {
  const cluster = new NodeCluster(1, { defaults: () => ({ detectionTimeMs: 500 }) });
  const [member] = await cluster.add([memberOptions, {}, {}]);
  member.serve('report', request => request.end());
  const caller = cluster.create();
  const cache = new GwyhCache(caller);
  await cluster.network.until(caller.ready());
  expect(caller.members()).toHaveLength(3);
  async function settleAfterDeparture(call) {
    let isSettled = false;
    const outcome = call.catch(error => error).finally(() => (isSettled = true));
    while (caller.members().some(({ id }) => id === member.id)) {
      await cluster.start();
      await cluster.network.run(200);
    }
    expect(isSettled).toBe(false);
    return cluster.outcome(outcome);
  }
  return { cluster, member, caller, cache, settleAfterDeparture };
}

describe('a confirmation that waits for the member list', () => {
  it('rejects if a member that was listed at the call is cut off and goes down', async () => {
    const { cluster, member, cache, settleAfterDeparture } = await startCaller();
    cluster.isolate(member);
    expect(await settleAfterDeparture(cache.invalidate('price', { confirm: true }))).toMatchObject({
      name: 'GwyhUnconfirmedError',
      unconfirmed: [{ member: { id: member.id }, error: { name: 'GwyhMemberLostError' } }],
    });
  });

  it.each([
    ['a member leaves', {}, 'close'],
    ['a visitor crashes', { tags: { [GWYH_VISITOR]: 'test' } }, 'crash'],
  ])('resolves if %s', async (_, options, end) => {
    const { cluster, cache, settleAfterDeparture } = await startCaller(options);
    cluster.instances[0][end]();
    expect(await settleAfterDeparture(cache.invalidate('price', { confirm: true }))).toBeUndefined();
  });
});

it('requestAll() reports a member that went down during its wait only if the member matches', async () => {
  const { cluster, member, caller, settleAfterDeparture } = await startCaller();
  cluster.instances[0].crash();
  const calls = [
    caller.requestAll('report', bytes()),
    caller.requestAll('other', bytes()),
    caller.requestAll('report', bytes(), { zones: ['elsewhere'] }),
  ];
  expect(await settleAfterDeparture(Promise.all(calls))).toMatchObject([
    [{ member: { id: member.id }, error: { name: 'GwyhMemberLostError' } }],
    [],
    [],
  ]);
});
