import { expect, it } from 'vitest';
import { NO_BYTES } from '../../../../lib/runtime/messaging/messages.js';
import { idOf, numberOf, RoutingLab } from '../routing/lab.js';

const UNKNOWN = { names: undefined };

it.each([
  [{}, 0, 9_000, 0, [1, 2]],
  [UNKNOWN, 0, 9_000, 2_000, [1]],
  [UNKNOWN, 1_500, 9_000, 2_000, [1]],
  [UNKNOWN, 0, 300, 300, [1]],
])('beside a member %j that is %i ms old, a timeout of %i ms lists members at %i ms', async (other, ageMs, ...row) => {
  const [timeoutMs, ms, numbers] = row;
  const lab = new RoutingLab();
  for (const spec of [{}, other]) lab.add(spec);
  lab.network.advance(ageMs);
  let found;
  void lab.node.findMembers('job', { timeoutMs }).then(members => (found = members));
  await lab.network.runUntil(() => found, 9_000);
  expect([lab.elapsedMs, found.map(({ id }) => numberOf(id))]).toEqual([ms, numbers]);
});

it('a call for all members waits for no profile, and skips an ending member unless it is named', () => {
  const lab = new RoutingLab();
  for (const spec of [UNKNOWN, { handling: { ending: true } }]) lab.add(spec);
  const asked = [];
  const onAsk = members => asked.push(members.map(({ id }) => numberOf(id)));
  for (const member of [undefined, idOf(2)]) void lab.node.requestAll('job', NO_BYTES, { member, onAsk });
  expect(asked).toEqual([[1], [2]]);
});

it.each([
  [undefined, ['2 down GwyhMemberLostError', '1 up undefined']],
  [idOf(1), ['1 up undefined']],
])(
  'a matching member that crashes while a call for %s waits has an error, and one that leaves has none',
  async (...row) => {
    const [member, expected] = row;
    const lab = new RoutingLab({ isReady: false });
    const members = [{}, {}, {}, { names: [] }].map(spec => lab.add(spec));
    const calling = lab.node.requestAll('job', NO_BYTES, { member });
    for (const [i, state] of ['up', 'down', 'left', 'down'].entries()) members[i].become(state);
    lab.ready();
    expect(lab.take(['request'], 300)).toMatchObject([{ to: 1 }]);
    members[0].send('complete', 1);
    const results = await calling;
    expect(results.map(each => `${numberOf(each.member.id)} ${each.member.state} ${each.error?.name}`)).toEqual(
      expected,
    );
  },
);

it.each([
  ['noHandler', 'billing', 0],
  ['busy', 'billing', 0],
  ['failed', 'billing', 1],
  ['busy', 'shop', 1],
])('the answer "%s" of a member that turns out to belong to %s gives %i results', async (kind, service, count) => {
  const lab = new RoutingLab();
  const member = lab.add();
  const calling = lab.node.requestAll('job', NO_BYTES, { service: 'shop', advertised: false, includeSelf: false });
  member.announce({ service, tags: { late: '' } });
  member.send(kind, 1);
  expect((await calling).map(each => each.member.tags)).toEqual(Array(count).fill({ late: '' }));
});

it('no further member is asked once a result has aborted the call, and none if it was aborted before', async () => {
  const lab = new RoutingLab();
  for (const spec of [{ path: 'cut' }, {}]) lab.add(spec);
  const controller = new AbortController();
  const options = { signal: controller.signal, onResult: () => controller.abort('enough') };
  for (let i = 0; i < 2; i++) await expect(lab.node.requestAll('job', NO_BYTES, options)).rejects.toBe('enough');
  expect(lab.take(['request'])).toEqual([]);
});
