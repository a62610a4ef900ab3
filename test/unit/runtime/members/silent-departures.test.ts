import { beforeEach, expect, it } from 'vitest';
import { SilentDepartures } from '../../../../lib/runtime/members/silent-departures.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

let clock, departures, reports, isMissing;

beforeEach(() => {
  [clock, reports, isMissing] = [new VirtualNetwork(), [], false];
  departures = new SilentDepartures(clock, {
    describe: id => ({ name: `pod-${id}`, isReplica: true }),
    isMissing: () => isMissing,
    report: departure => reports.push(departure),
  });
});

const change = (type, state = type) => departures.memberChanged({ type, member: { id: 'a', state } });

it.each([
  ['down', false],
  ['left', true],
])('a member that comes as "%s" without a leave is reported after 10 s', (type, hasAnnouncedEnd) => {
  change(type, 'down');
  change('suspect');
  clock.advance(9_999);
  expect(reports).toEqual([]);
  clock.advance(1);
  departures.review();
  expect(reports).toEqual([{ id: 'a', name: 'pod-a', isReplica: true, hasAnnouncedEnd }]);
  expect(departures.givenUpAt).toBe(hasAnnouncedEnd ? -Infinity : clock.now());
});

it.each([
  ['it returns', () => change('up')],
  ['it leaves', () => change('left')],
  ['the node stops', () => departures.stop()],
])('a member that is down is not reported if %s', (_, cause) => {
  change('down');
  cause();
  clock.advance(20_000);
  expect(reports).toEqual([]);
});

it.each([
  ['is reported once more when it is given up', false, 2],
  ['is not reported again after its return', true, 1],
])('a member that may run beyond a partition %s', (_, returns, count) => {
  isMissing = true;
  change('down');
  clock.advance(10_000);
  departures.review();
  expect([reports.length, departures.givenUpAt]).toEqual([1, -Infinity]);
  if (returns) change('up');
  isMissing = false;
  departures.review();
  departures.review();
  expect([reports.length, departures.givenUpAt]).toEqual([count, returns ? -Infinity : clock.now()]);
});
