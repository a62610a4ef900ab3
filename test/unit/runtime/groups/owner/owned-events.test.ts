import { beforeEach, describe, expect, it, vi } from 'vitest';
import { encodeEvent } from '../../../../../lib/nest/codec/event-codec.js';
import { Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { encodeFailure, encodeNumber, FAILED } from '../../../../../lib/runtime/messaging/group-messages.js';
import { NO_BYTES } from '../../../../../lib/runtime/messaging/messages.js';
import { ORDERING_KEY_HEADER } from '../../../../../lib/runtime/messaging/ordering-key.js';
import { GroupLab, ONCE, RETRYING, sequences, takeEvents, takeKinds } from '../group-lab.js';
import { isPending, times } from '../../node-lab.js';

const ROUTE = { routeId: 'route', group: 'g', pattern: 'a' };
let lab, member, sequence;

function start(profile = ONCE, options = {}) {
  [lab, sequence] = [new GroupLab(options), 0];
  member = lab.addWorker(profile);
}
beforeEach(() => start());

/** The key is read from the end of the payload, so the filler can be anything. */
function payloadOf(key, bytes = 0) {
  const event = encodeEvent('a', 0, key && { [ORDERING_KEY_HEADER]: key });
  return Buffer.concat([event.subarray(0, 3), Buffer.alloc(bytes), event.subarray(3)]);
}

const emit = (key, bytes) =>
  lab.owner.send([ROUTE], { sequence: ++sequence, payload: payloadOf(key, bytes) }, new Topic('', 'a'), lab.time);
const finish = (at = member, body = undefined) => lab.answer(at, takeEvents(at), 'groupDone', body);

/** Lets the member run all events, and returns their order. */
function runAll() {
  const events = takeEvents(member);
  lab.answer(member, events, 'groupDone');
  return events.length === 0 ? [] : [...sequences(events), ...runAll()];
}

describe('a key that fills the memory', () => {
  beforeEach(() => {
    start(ONCE, { maxSendQueueBytes: 100_000 });
    times(9, () => void emit('hot', 10_000));
  });

  it('loses its own new events, and is named', () => {
    void emit('hot', 10_000);
    expect([lab.reasons, lab.logs]).toEqual([[[10, 'full', false]], []]);
    lab.pass(0);
    expect(lab.logs).toEqual([expect.stringContaining('of which 9 have the key "hot"')]);
  });

  it.each(['cold', undefined])('gives up its last events for one with the key %s', key => {
    void emit(key, 20_000);
    expect(lab.losses.map(each => [each.sequence, /which (\d+)/.exec(each.explanation)[1]])).toEqual([
      [9, '9'],
      [8, '8'],
    ]);
    expect(runAll()).toEqual([1, 10, 2, 3, 4, 5, 6, 7]);
  });

  it('keeps its events while the node closes', () => {
    lab.releaseEvents();
    void emit('cold', 20_000);
    expect(sequences(lab.losses)).toEqual([10]);
  });
});

const fill = (key, count) => times(count, () => emit(key, 2 ** 20));

describe('the events that wait for their key', () => {
  it('slow the emits of that key from 4 MiB on, and no others', async () => {
    void emit('hot');
    const waits = fill('hot', 4);
    expect([waits.map(Boolean), emit('cold'), emit('cold'), emit()]).toEqual([
      [false, false, false, true],
      undefined,
      undefined,
      undefined,
    ]);
    finish();
    expect(await isPending(waits[3])).toBe(false);
    expect(lab.waits).toEqual([`"a" for queue group "g" at ${lab.nameOf(member)}`]);
  });

  it('share the window equally', () => {
    for (const key of 'xy') void emit(key);
    expect([...fill('x', 3), ...fill('y', 2)].map(Boolean)).toEqual([false, false, false, false, true]);
  });

  it('count no key that has caught up', () => {
    for (const key of 'zzxy') void emit(key);
    lab.answer(member, takeEvents(member).slice(0, 1), 'groupDone');
    void emit('y', 3 * 2 ** 20);
    // More than a third of the window, and then more than half of it.
    expect([1.5, 0.5].map(mebibytes => Boolean(emit('x', mebibytes * 2 ** 20)))).toEqual([false, true]);
  });

  it.each([
    ['has failed', false, () => finish(member, FAILED)],
    ['has a silent member', false, () => member.setPath('silent')],
    ['has not moved for 5 s', false, () => lab.pass(2_000)],
    ['has just moved', true, () => [finish(), lab.pass(2_000)]],
  ])('when it %s, slow emits: %s', (_, waits, act) => {
    start(RETRYING);
    times(3, () => void emit('k'));
    lab.pass(3_000);
    act();
    expect(Boolean(emit('k', 2 ** 22))).toBe(waits);
  });

  it('slow emits while memory is short, even if the key fails and its member is silent', () => {
    start(RETRYING, { maxSendQueueBytes: 100_000 });
    void emit('k');
    finish(member, FAILED);
    member.setPath('silent');
    expect([emit('k', 60_000), emit('other'), emit('other')].map(Boolean)).toEqual([true, false, false]);
  });

  it('run in the order of their emits if an earlier one is admitted late', () => {
    const sendLate = late => lab.owner.sendLate(ROUTE, { sequence: late, payload: payloadOf('k') }, false, lab.time);
    member.setPath('silent');
    for (const late of [3, 5, 1, 4, 2]) sendLate(late);
    member.setPath('responsive');
    lab.pass(50);
    sendLate(0);
    expect([runAll(), lab.delivery.pending]).toEqual([[1, 0, 2, 3, 4, 5], 0]);
  });

  it('skip those that were given up, wherever they are in the line', () => {
    const tracker = { confirm: true, copies: new Set(), settle() {} };
    for (const each of times(8, i => (i === 1 || i === 4 ? tracker : undefined)))
      lab.emitToGroup({ key: 'k', tracker: each });
    for (const copy of tracker.copies) lab.owner.giveUp(copy, 'timeout');
    expect([tracker.copies.size, runAll(), lab.delivery.pending]).toEqual([0, [1, 3, 4, 6, 7, 8], 0]);
  });
});

it('the waiting events are listed with their wait and key, and running ones are not', () => {
  start(RETRYING);
  void emit();
  finish(member, FAILED);
  for (const key of ['k', 'k', undefined]) void emit(key);
  lab.markWaiting(member, takeEvents(member).slice(1));
  lab.pass(7);
  lab.emitToGroup({ group: 'absent' });
  const listed = lab.delivery
    .listWaiting(lab.time + 1)
    .map(({ group, waitedMs, blockedBy }) => [group, waitedMs, blockedBy]);
  expect(listed).toEqual([
    ['absent', 1, undefined],
    ['g', 8, 'k'],
    ['g', undefined, undefined],
    ['g', 8, undefined],
  ]);
  expect(lab.delivery.metrics).toMatchObject({
    groupEventsSent: 5,
    groupEventsRetried: 1,
    groupEventsInBackoff: 1,
    groupEventsPending: 5,
  });
});

describe('the late outcome from a member that was down', () => {
  let other, events;
  beforeEach(() => {
    start(RETRYING);
    other = lab.addWorker(RETRYING);
    void emit();
    events = takeEvents(member);
    member.become('down');
  });

  it.each([
    ['pauses', 0, []],
    ['is at another member', 250, ['groupEvent', 'groupWithdraw']],
  ])('ends an event that %s, once', (_, ms, kinds) => {
    lab.pass(ms);
    times(2, () => lab.answer(member, events, 'groupDone'));
    lab.pass(1_000);
    expect([lab.delivery.pending, takeKinds(other), lab.reasons]).toEqual([0, kinds, []]);
  });

  it.each([
    ['is a failure', () => lab.answer(member, events, 'groupDone', FAILED)],
    ['comes from another member', () => lab.answer(other, events, 'groupDone')],
    ['crosses a hand-over', () => [lab.releaseEvents(), lab.answer(member, events, 'groupDone')]],
  ])('is ignored if it %s', (_, act) => {
    act();
    expect(lab.delivery.pending).toBe(1);
  });
});

describe('an event', () => {
  it('has no further attempt after a final failure', () => {
    start(RETRYING);
    void emit();
    finish(member, encodeFailure({ name: 'Error', message: 'No.', isFinal: true }));
    expect(lab.losses).toMatchObject([{ reason: 'failed', attempts: 1, member: member.id }]);
    expect(lab.losses[0].error).toEqual({ name: 'Error', message: 'No.' });
  });

  it('that waited behind another keeps its attempt when the stream is discarded', () => {
    start(RETRYING);
    const other = lab.addWorker(RETRYING);
    times(2, () => void emit());
    lab.markWaiting(member, takeEvents(member));
    member.discardStream();
    lab.pass(250);
    expect(other.inbox.map(each => [each.sequence, each.attempt])).toEqual([
      [2, 1],
      [1, 2],
    ]);
  });

  it('is asked for every 2.5 s, unless other messages are queued', () => {
    void emit();
    lab.pass(5_000);
    member.isCongested = true;
    lab.pass(5_000);
    expect(member.take('groupCheck')).toHaveLength(2);
  });

  it('takes repeated reports of its wait and its start', () => {
    void emit();
    const events = takeEvents(member);
    times(2, () => lab.markWaiting(member, events));
    expect(lab.delivery.listWaiting(lab.time)).toHaveLength(1);
    times(2, () => lab.answer(member, events, 'groupStarted'));
    expect(lab.delivery.listWaiting(lab.time)).toEqual([]);
  });

  it('that a member has adopted unasked fails its caller, who cannot learn the outcome', () => {
    const tracker = { confirm: true, copies: new Set(), settle: vi.fn<() => void>() };
    lab.emitToGroup({ tracker });
    lab.answer(member, takeEvents(member), 'groupAdopted');
    expect(tracker.settle.mock.calls).toMatchObject([[{ reason: 'memberLost', mayHaveRun: true, member: member.id }]]);
  });

  it('for one replica that stays cut off is reported as lost with it', () => {
    member.setPath('cut');
    lab.emitToGroup({ group: '', member: member.id, timeoutMs: 100 });
    lab.pass(100);
    expect(lab.losses).toMatchObject([
      { reason: 'memberLost', group: undefined, member: member.id, mayHaveRun: false },
    ]);
  });

  it('with a key pauses twice as long after each refusal, up to 2 s', () => {
    void emit('k');
    const pauses = times(7, () => {
      lab.answer(member, takeEvents(member), 'groupRefused');
      const from = lab.time;
      while (member.inbox.length === 0 && lab.time < from + 5_000) lab.pass(50);
      return lab.time - from;
    });
    // The lab's jitter is in the middle of the range, which the limit cuts short.
    expect(pauses).toEqual([100, 200, 400, 800, 1_400, 1_500, 1_500]);
  });

  it('frees all its memory after several attempts', () => {
    start(RETRYING, { maxSendQueueBytes: 10_000 });
    void emit(undefined, 6_000);
    finish(member, FAILED);
    void emit(undefined, 6_000);
    lab.pass(250);
    finish();
    void emit(undefined, 6_000);
    expect(lab.reasons).toEqual([[2, 'full', false]]);
  });

  it("of another emitter follows that emitter's last error and member", () => {
    start(RETRYING);
    const other = lab.addWorker(RETRYING);
    const header = {
      origin: { id: 'a'.repeat(32), zone: 'eu' },
      error: { name: 'Error', message: 'No.' },
      ranAt: member.id,
    };
    lab.owner.adoptOffered({ sequence: 1, group: 'g', attempt: 2, pattern: 'a', payload: NO_BYTES, header });
    lab.pass(0);
    lab.answer(other, takeEvents(other), 'groupDropped');
    expect(lab.losses).toMatchObject([{ error: header.error, attempts: 1, mayHaveRun: true }]);
  });
});

const count = () => [...lab.owner.events.routes.all()].length;

const use = (routes, from) => times(routes, i => lab.emitToGroup({ timeoutMs: from + i }));

it('idle routes are forgotten once there are 256, and busy ones are kept', () => {
  use(56, 0);
  finish();
  use(200, 1_000);
  expect(count()).toBe(256);
  use(1, 2_000);
  expect(count()).toBe(201);
  finish();
  use(199, 3_000);
  expect(count()).toBe(400);
  use(1, 4_000);
  expect(count()).toBe(200);
});

function fillBacklog(at, count) {
  for (const each of lab.members.values()) each.setPath(each === at ? 'responsive' : 'silent');
  times(count, () => void emit());
  lab.markWaiting(at, takeEvents(at));
  for (const each of lab.members.values()) each.setPath('responsive');
}

const recalls = at => at.take('groupRecall').length;

describe('waiting events', () => {
  it.each([
    [3, 6, 'responsive', [0, 3]],
    [6, 3, 'responsive', [3, 0]],
    [3, 6, 'silent', [2, 0]],
  ])(
    'in backlogs of %i and %i, the second one %s, are recalled from the longest that answers',
    (first, second, path, expected) => {
      const other = lab.addWorker();
      fillBacklog(member, first);
      fillBacklog(other, second);
      other.setPath(path);
      lab.addWorker();
      lab.pass(250);
      expect([member, other].map(recalls)).toEqual(expected);
    },
  );

  it('are recalled again after 250 ms if the member does not answer', () => {
    fillBacklog(member, 40);
    lab.addWorker();
    lab.pass(250);
    recalls(member);
    lab.pass(100);
    lab.owner.wake();
    lab.pass(149);
    expect(recalls(member)).toBe(0);
    lab.pass(1);
    expect(recalls(member)).toBe(8);
  });

  it('move to a new member only once it has registered the owner', () => {
    fillBacklog(member, 8);
    lab.pass(1_000);
    const idle = lab.add(ONCE);
    lab.pass(0);
    expect(recalls(member)).toBe(0);
    lab.answer(idle, idle.take('groupRegister'), 'groupRegistered', encodeNumber(0));
    expect(recalls(member)).toBe(4);
  });

  it('move to a failing member once it has recovered', () => {
    fillBacklog(member, 8);
    lab.recordFailures(lab.addWorker(), 8);
    lab.pass(1_000);
    expect(recalls(member)).toBe(0);
    lab.pass(2_000);
    expect(recalls(member)).toBe(4);
  });
});
