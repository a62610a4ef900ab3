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
  departures.review([]);
  expect(reports).toEqual([
    { id: 'a', name: 'pod-a', isReplica: true, hasAnnouncedEnd, isReminder: false, missingMs: 0 },
  ]);
  expect(departures.givenUpAt).toBe(hasAnnouncedEnd ? -Infinity : clock.now());
});

it.each([
  ['it returns', () => change('up')],
  ['it leaves', () => change('left')],
])('a member that is down is not reported if %s', (_, cause) => {
  change('down');
  cause();
  clock.advance(20_000);
  expect(reports).toEqual([]);
});

it.each([
  ['until it is given up, and once more after 30 s', false, [0, 12_000, 0, 0]],
  ['until it returns', true, [0, 12_000]],
])('each review reports a member that may run beyond a partition %s', (_, returns, missingTimes) => {
  isMissing = true;
  change('down');
  clock.advance(12_000);
  departures.review([]);
  expect(departures.givenUpAt).toBe(-Infinity);
  if (returns) change('up');
  isMissing = false;
  departures.review([]);
  departures.review([]);
  expect(departures.givenUpAt).toBe(returns ? -Infinity : clock.now());
  clock.advance(30_000);
  expect(reports.map(({ missingMs }) => missingMs)).toEqual(missingTimes);
});
