import { beforeEach, describe, expect, it } from 'vitest';
import { ListenerList } from '../../../../lib/runtime/listeners/node-listeners.js';
import { JoinState } from '../../../../lib/runtime/members/join-state.js';

let state, isReady, instances, changes;

beforeEach(() => {
  [isReady, instances, changes] = [false, [], []];
  const listeners = new ListenerList(error => changes.push(error));
  state = new JoinState({ isReady: () => isReady, findInstance: () => instances[0] }, listeners);
  state.onChange((stage, before) => changes.push(`${before} > ${stage}`));
});

/** `+a` and `-a` add and remove an instance, and `?a` shows that it is a visitor. */
function play(script) {
  for (const step of script.split(' ')) {
    if (step.endsWith('ready')) {
      isReady = step === 'ready';
      state.readinessChanged(isReady);
      continue;
    }
    const [sign, id] = step;
    instances = sign === '+' ? [...instances, id] : instances.filter(each => each !== id);
    if (sign === '?') state.visitorFound(id);
    else state.update();
  }
}

it.each([
  ['+a', 'new'],
  ['+a -a', 'new'],
  ['ready', 'visited'],
  ['ready unready', 'visited'],
  ['+a ready', 'joined'],
  ['+a ready -a', 'isolated'],
  ['+a ready unready', 'isolated'],
  ['+a ready ?a', 'visited'],
  ['+a ready +b ?a', 'joined'],
  ['+a ready +b ?a -b', 'isolated'],
  ['+a ready -a +b ?b', 'isolated'],
])('after "%s", a node is %s', (script, stage) => {
  play(script);
  const hasJoined = stage === 'joined' || stage === 'isolated';
  expect([state.stage, state.hasJoined, state.isAlone]).toEqual([stage, hasJoined, stage !== 'joined']);
});

it('each change of the stage is reported once', () => {
  play('+a ready +b -a -b');
  expect(changes).toEqual(['new > joined', 'joined > isolated']);
});

it.each([
  [true, 0, true],
  [true, 1, false],
  [false, 0, false],
])('after a member has gone down (%s) beside %i others, all are lost: %s', (isDown, live, areLost) => {
  state.noteMemberChange(isDown, live);
  expect(state.hasLostAllMembers).toBe(areLost);
});

describe('an expected join', () => {
  it.each([
    ['is pending among visitors', 'unready', 'ready', 0, true],
    ['happens at once on a joined node', '+a ready', '+b', 1, false],
    ['does not happen again after an outage', 'unready', '+a ready -a +a', 1, false],
    ['is pending again if the instance was a visitor', '+a ready', '?a', 1, true],
    ['happens again with a real instance', '+a ready', '?a +b', 2, false],
    ['stands if another instance remains', '+a ready', '+b ?a', 1, false],
    ['stands if an isolated node finds a visitor', '+a ready', '-a ?b', 1, false],
  ])('%s', (_, before, after, calls, isPending) => {
    let count = 0;
    play(before);
    const join = state.expectJoin(() => count++);
    play(after);
    expect([count, join.isPending]).toEqual([calls, isPending]);
  });
});
