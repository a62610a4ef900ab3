import { expect, it, vi } from 'vitest';
import { Kind } from '../../../../lib/runtime/messaging/messages.js';
import { Scheduler } from '../../../../lib/runtime/messaging/scheduler.js';
import { RequestAttempts } from '../../../../lib/runtime/requests/attempts.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

/** A member's id says what state it is in. The stream to `full` takes no message. */
function setUp() {
  const network = new VirtualNetwork();
  const log = [];
  const note = (what, id) => void log.push(`${what} ${id} at ${network.now()}`);
  const send = (to, kind) => {
    if (kind !== Kind.request) note(kind === Kind.cancel ? 'cancel' : 'confirm', to);
    return to === 'full' ? { state: 'waiting' } : undefined;
  };
  const attempts = new RequestAttempts({
    scheduler: new Scheduler(network),
    engine: { unicast: { withdraw: () => true } },
    messenger: { self: { id: 'self' }, send, probe: id => note('probe', id) },
    reachability: { pathOf: id => (id === 'silent' ? id : 'responsive'), isSwamped: id => id === 'swamped' },
  });
  attempts.onSilent = id => note('repeat', id);
  const record = vi.fn<() => void>();
  const begin = (id, call = { query: {} }) =>
    attempts.begin(call, { member: { id }, balancer: { record }, candidate: { begin: () => 7 } }, network.now());
  const outcomes = () => record.mock.calls.map(([, outcome]) => outcome);
  return { network, log, attempts, record, begin, outcomes };
}

it('requests are confirmed every 2.5 s, once they are as old and have reached a member that answers', () => {
  const { network, log, attempts, begin } = setUp();
  network.advance(10_000);
  const [first] = ['a', 'silent', 'full'].map(id => begin(id));
  network.advance(1);
  begin('b');
  network.advance(5_000);
  attempts.end(first, 'replied');
  network.advance(2_500);
  expect(log).toEqual(['confirm a at 12500', 'confirm a at 15000', 'confirm b at 15000', 'confirm b at 17500']);
});

it('a member with repeatable requests is probed every 200 ms, and reported while it is silent or swamped', () => {
  const { network, log, attempts, begin } = setUp();
  begin('other');
  const open = ['a', 'a', 'self', 'silent', 'swamped'].map(id => begin(id, { query: {}, mayRepeat: true }));
  network.advance(400);
  for (const attempt of open) attempts.end(attempt, 'replied');
  network.advance(1_000);
  expect(log).toEqual(
    [200, 400].flatMap(at => ['probe a', 'repeat silent', 'repeat swamped'].map(each => `${each} at ${at}`)),
  );
});

it.each([0, 1])('the reply to attempt %i of two cancels the other', winner => {
  const { log, attempts, begin, outcomes } = setUp();
  const call = { query: {}, meter: { countRequest: vi.fn<() => void>() } };
  const both = ['0', '1'].map(id => begin(id, call));
  for (let i = 0; i < 2; i++) attempts.recordReply(both[winner]);
  expect([log, [...attempts.all()]]).toEqual([[`cancel ${1 - winner} at 0`], [both[winner]]]);
  expect([call.attempt.id, call.hedge, call.hasReply]).toEqual([both[winner].id, undefined, true]);
  attempts.end(both[winner], 'replied');
  expect([outcomes(), call.meter.countRequest.mock.calls.length]).toEqual([['replied', 'unanswered'], 1]);
});

it('the balancer learns of a reply that reports an error', () => {
  const { network, attempts, record, begin } = setUp();
  network.advance(5);
  const attempt = begin('a', { query: { isFailure: reply => reply === 'error' } });
  network.advance(30);
  attempts.recordReply(attempt, 'error');
  expect(record.mock.calls).toEqual([[expect.anything(), 'failed', 5, 7, 35]]);
});

it('a request that has not left is withdrawn without a cancellation', () => {
  const { log, attempts, begin, outcomes } = setUp();
  attempts.revoke(begin('full'));
  expect([log, outcomes(), [...attempts.all()]]).toEqual([[], ['withdrawn'], []]);
});

it("a walk over a member's attempts skips those that end meanwhile", () => {
  const { attempts, begin } = setUp();
  const [first, second, , fourth] = [...'aaba'].map(id => begin(id));
  const seen = [];
  for (const attempt of attempts.to('a')) if (seen.push(attempt) === 1) attempts.end(second, 'replied');
  expect(seen).toEqual([first, fourth]);
});
