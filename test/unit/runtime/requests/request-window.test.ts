import { expect, it } from 'vitest';
import { handlerName, Kind } from '../../../../lib/runtime/messaging/messages.js';
import { isWindowReport, RequestWindows, WindowReports } from '../../../../lib/runtime/requests/request-window.js';
import { idOf, RoutingLab } from '../routing/lab.js';

const KIB = 1_024;
const JOB = handlerName('', 'job');

/** Returns a function that counts a waiting request, and gives the rooms that were reported for it. */
function createReplica() {
  const lab = new RoutingLab();
  const reports = new WindowReports(lab.messaging.messenger);
  return (kib, change, { mayLimit = true, caller = 1, name = JOB } = {}) => {
    reports.count(idOf(caller), name, kib * KIB, change, mayLimit);
    const rooms = lab.take(['busy']).map(({ body }) => Buffer.from(body.subarray(name.prefix.length)));
    return rooms.map(room => (room.length > 0 ? room.readUInt32BE() / KIB : 'lifted'));
  };
}

const report = room => Buffer.concat([JOB.prefix, Uint8Array.of(0, 0, 0, room)]);
const queryOf = length => ({ handler: JOB, body: new Uint8Array(length) });

it('only a refusal with the id 0 is a window report', () => {
  const answers = [isWindowReport(Kind.busy, 0), isWindowReport(Kind.busy, 1), isWindowReport(Kind.reply, 0)];
  expect(answers).toEqual([true, false, false]);
});

it('a replica reports its room from when 256 KiB wait until nothing does', () => {
  const count = createReplica();
  expect([1, 1, 1].flatMap(change => count(100, change))).toEqual([0]);
  expect([-1, -1, -1].flatMap(change => count(100, change))).toEqual([56, 156, 'lifted']);
  expect(count(255, 1)).toEqual([]);
  expect(count(1, 1)).toEqual([0]);
});

it('each caller has a window for each handler', () => {
  const count = createReplica();
  const others = [{}, { caller: 2 }, { name: handlerName('', 'other') }];
  expect(others.flatMap(options => count(200, 1, options))).toEqual([]);
});

it('a replica that may not limit lifts its limit once', () => {
  const count = createReplica();
  count(300, 1);
  expect([1, 1].flatMap(change => count(300, change, { mayLimit: false }))).toEqual(['lifted']);
});

it('a caller sends until the room is used up, and ignores a report after 2 s', () => {
  const windows = new RequestWindows();
  const query = queryOf(60);
  windows.receive('a', report(120), 500);
  expect(windows.isFull('a', query, 600)).toBe(false);
  expect([1, 2, 3].map(() => windows.take('a', query, 600))).toEqual([undefined, undefined, 2_500]);
  expect([2_499, 2_500].map(now => windows.isFull('a', query, now))).toEqual([true, false]);
  expect(windows.take('a', query, 2_500)).toBeUndefined();
  expect([windows.isFull('b', query, 600), windows.take('b', query, 600)]).toEqual([false, undefined]);
});

it('only the first report of a limit names its handler', () => {
  const windows = new RequestWindows();
  const names = [0, 1_999, 3_999].map(now => windows.receive('a', report(0), now));
  expect(names).toEqual([JOB.fullName, undefined, JOB.fullName]);
});

it('a report without a room lifts the limit, and a malformed one does nothing', () => {
  const windows = new RequestWindows();
  windows.receive('a', report(0), 0);
  expect([windows.receive('a', Uint8Array.of(9), 1), windows.size]).toEqual([undefined, 1]);
  expect([windows.receive('a', JOB.prefix, 1), windows.size]).toEqual([undefined, 0]);
});
