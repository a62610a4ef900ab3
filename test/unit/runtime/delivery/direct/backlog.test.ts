import { beforeEach, describe, expect, it } from 'vitest';
import { Backlog } from '../../../../../lib/runtime/delivery/direct/backlog.js';
import { ReportRequests } from '../../../../../lib/runtime/delivery/direct/report-requests.js';
import { EventLog } from '../../../../../lib/runtime/delivery/log/event-log.js';
import { Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { Clock, times } from '../../node-lab.js';

let log, backlog, batches, undelivered;
beforeEach(() => {
  undelivered = 0;
  log = new EventLog({ maxBytes: 1e6, maxAgeMs: 30_000 }, new Clock().scheduler, count => (undelivered += count));
  backlog = new Backlog(log);
  // The events 1 and 2, 5 and 6, and 9 and 10.
  batches = times(3, i => ({
    topics: [new Topic('', 'a'), new Topic('', 'b')],
    last: 4 * i + 2,
    count: 2,
    at: 10 * i,
    payloads: new Uint8Array(100),
    page: 'page',
    holders: 0,
    unsent: 0,
  }));
  for (const batch of batches) backlog.push(batch);
});
const advance = count => times(count, () => backlog.advance());

const find = (name, upTo) => backlog.findLast(({ pattern }) => pattern === name, upTo);

describe('a backlog', () => {
  it('knows which sequences it holds, and when they were emitted', () => {
    expect(times(12, i => i).filter(sequence => backlog.has(sequence))).toEqual([1, 2, 5, 6, 9, 10]);
    backlog.confirm(3, 'confirmed');
    expect([9, 10, 20].map(at => backlog.lastUntil(at))).toEqual([3, 6, 10]);
  });

  it('finds the last event of a topic up to a sequence', () => {
    expect([find('a', 9), find('b', 10), find('b', 1)]).toMatchObject([
      { sequence: 5, at: 10 },
      { sequence: 10 },
      undefined,
    ]);
  });

  it('counts only unsent events as waiting memory, also during a retransmission', () => {
    advance(2);
    backlog.rewind(2);
    expect([backlog.previous, backlog.isRetransmitting]).toEqual([2, true]);
    advance(1);
    expect([backlog.waitingMemory, log.waitingMemory, backlog.bytesInFlight]).toEqual([2_148, 2_148, 200]);
    backlog.confirm(10, 'confirmed');
    expect([backlog.waitingMemory, log.waitingMemory, backlog.bytes]).toEqual([0, 0, 0]);
  });

  it('does not let the pages of retransmitted or dropped batches be reused', () => {
    advance(1);
    backlog.rewind();
    backlog.confirm(6, 'confirmed');
    backlog.removeWhile(() => true, 'dropped');
    expect(batches.map(({ page }) => page)).toEqual([undefined, 'page', undefined]);
  });

  it('ignores an outdated confirmation', () => {
    backlog.confirm(11, 'confirmed');
    backlog.confirm(2, 'confirmed');
    expect([backlog.confirmed, backlog.base, backlog.isSettled]).toEqual([11, 11, true]);
  });

  it('does not count events that have arrived as undelivered', () => {
    advance(2);
    backlog.markArrived(2);
    expect(log.unconfirmed).toBe(4);
    backlog.markArrived(10);
    backlog.removeWhile(() => true, 'dropped');
    expect([undelivered, log.unconfirmed, backlog.isSettled]).toEqual([2, 0, false]);
  });
});

describe('a report request', () => {
  it.each([
    [true, true],
    [false, false],
  ])('that is repeated by notice (%s) is overdue 2 s after the first: %s', (isByNotice, isOverdue) => {
    const requests = new ReportRequests();
    [0, 1_000].forEach(now => requests.recordRequest(isByNotice, now));
    requests.endIdleTime(1_500);
    expect([1_999, 2_000, 3_000].map(now => requests.isOverdue(now))).toEqual([false, isOverdue, true]);
    requests.recordAnswer();
    expect(requests.isOverdue(5_000)).toBe(false);
    requests.recordRequest(isByNotice, 5_000);
    expect(requests.isOverdue(6_999)).toBe(false);
  });

  it('is due after a quarter of the window since the last one', () => {
    const requests = new ReportRequests();
    requests.countBatch(1_000, 5_000, 400, 0);
    requests.recordRequest(false, 0);
    expect([99, 1].map(bytes => requests.countBatch(bytes, 1, 400, 0))).toEqual([false, true]);
  });
});
