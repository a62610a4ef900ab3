import { beforeEach, expect, it } from 'vitest';
import { Lab, times, TOOL } from '../../node-lab.js';

let lab, poller;
beforeEach(() => {
  lab = new Lab();
  ({ poller } = lab.engine);
  lab.add();
});

/** A burst makes the engine poll. */
function burst() {
  poller.poll(lab.time);
  lab.gossip();
}

function countPollsIn(ms) {
  const { round } = poller;
  lab.drains = 0;
  lab.pass(ms);
  if (lab.drains > 0) poller.sendPending(lab.time);
  return poller.round - round;
}

it('the last poll of a burst is repeated four times for a tool, a second apart, whatever single events follow', () => {
  lab.add({}, TOOL);
  burst();
  const polls = times(6, () => {
    lab.gossip();
    return [999, 1].map(countPollsIn).join();
  });
  expect(polls).toEqual(['0,1', '0,1', '0,1', '0,1', '0,0', '0,0']);
});

it('a burst before the tool came is not repeated', () => {
  burst();
  lab.add({}, TOOL);
  lab.gossip();
  expect(countPollsIn(5_000)).toBe(0);
});
