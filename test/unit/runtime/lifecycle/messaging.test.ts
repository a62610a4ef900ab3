// Each part is tested on its own elsewhere. These tests check that it hears of the changes that it depends on.
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { RunningNode } from '../../../../lib/runtime/lifecycle/running-node.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';

let messaging, other, member;

beforeEach(async () => {
  const start = vi.spyOn(RunningNode.prototype, 'start');
  [, other] = await new NodeCluster().add(2);
  const [running] = start.mock.contexts;
  ({ messaging } = running);
  member = running.engine.member(other.id);
});

afterEach(() => vi.restoreAllMocks());

/** Returns those of the methods, given as paths from `messaging`, that the action does not call. */
function uncalled(paths, action) {
  const spies = paths.map(path => {
    const names = path.split('.');
    const method = names.pop();
    return vi.spyOn(
      names.reduce((owner, name) => owner[name], messaging),
      method,
    );
  });
  action();
  return paths.filter((_, i) => spies[i].mock.calls.length === 0);
}

describe('the parts of a running node hear', () => {
  it.each([
    [
      'of a discarded stream',
      () => messaging.abandon(other.id),
      `events.receiver.reportIncomplete messenger.abandon reachability.abandoned client.routesChanged directory.abandoned
       oneWay.abandoned client.abandoned events.sender.pathChanged
       events.groupReceiver.abandoned events.groupSender.abandoned events.services.wake events.groups.learnAge`,
    ],
    [
      'of a cut path',
      () => messaging.pathChanged(other.id, 'cut'),
      `reachability.pathChanged client.pathChanged events.sender.pathChanged
       events.groups.learnAge events.groupSender.withdrawFrom`,
    ],
    [
      'of a member that is down',
      () => messaging.memberChanged({ type: 'down', member }),
      `repeatNeeds.reset client.routesChanged directory.memberChanged reachability.memberChanged
       events.sender.memberChanged events.farewells.memberChanged events.groups.reviewMember
       events.services.reviewMember events.groupSender.wake events.groupSender.memberDown`,
    ],
    [
      "of a change of the node's handlers",
      () => messaging.handlersChanged(),
      'client.routesChanged directory.announceSoon events.farewells.interestChanged',
    ],
    [
      'of the stop',
      () => messaging.stop(),
      'scheduler.stop events.groups.stop events.services.stop events.groupSender.stop',
    ],
  ])('%s', (_, action, paths) => {
    expect(uncalled(paths.split(/\s+/), action)).toEqual([]);
  });
});
