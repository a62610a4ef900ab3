import { expect, it } from 'vitest';
import { ToolPolls } from '../../../../../lib/runtime/delivery/gossip/tool-polls.js';
import { Clock } from '../lab.js';

function start(hasVisitors) {
  const [clock, calls] = [new Clock(), []];
  const poller = { round: 0, request: () => calls.push('poll') };
  const pump = { drainAfterCommand: () => [poller.round++, calls.push('drain')] };
  const polls = new ToolPolls({ engine: { poller }, pump, scheduler: clock.scheduler }, { hasVisitors });
  return { clock, calls, poller, polls };
}

it('the last poll of a burst is repeated four times for a tool, a second apart, whatever single events follow', () => {
  const { clock, calls, poller, polls } = start(true);
  poller.round++;
  for (let second = 0; second < 6; second++) {
    polls.sent();
    clock.pass(999);
    expect(calls).toEqual([]);
    clock.pass(1);
    expect(calls.splice(0)).toEqual(second < 4 ? ['poll', 'drain'] : []);
  }
});

it.each([
  [false, 1],
  [true, 0],
])('nothing is repeated with a tool (%s) after %i polls', (hasVisitors, round) => {
  const { clock, poller, polls } = start(hasVisitors);
  poller.round = round;
  polls.sent();
  expect(clock.isIdle).toBe(true);
});

it('a burst before the tool came is not repeated', () => {
  const [clock, audiences] = [new Clock(), { hasVisitors: false }];
  const polls = new ToolPolls({ engine: { poller: { round: 1 } }, scheduler: clock.scheduler }, audiences);
  polls.sent();
  audiences.hasVisitors = true;
  polls.sent();
  expect(clock.isIdle).toBe(true);
});
