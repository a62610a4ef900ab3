import { describe, expect, it, vi } from 'vitest';
import { ReplyQueue } from '../../../../lib/runtime/requests/reply-queue.js';

const KIB = 1_024;
const MIB = KIB * KIB;
const LARGE = 100 * KIB;

/** A caller has room for two large replies, and all callers together for three. */
function setUp() {
  const state = { inLane: 0, isCrowded: false };
  const messenger = {
    maxBytes: 4 * MIB,
    queuedBytes: 0,
    queuedInLane: (_to, lane) => (lane < 0 ? state.inLane : 0),
    isCrowded: (_to, own = 0, total = 0) => state.isCrowded || own >= 2 * LARGE || total >= 3 * LARGE,
  };
  const scheduler = { isOpen: true, wait: vi.fn<() => void>() };
  const started = [];
  const queue = new ReplyQueue(messenger, scheduler, ({ id }) => started.push(id));
  let lastId = 0;
  const start = (caller = 'a', replyBytes = LARGE) => {
    const request = { id: ++lastId, from: { id: caller }, registration: { replyBytes }, reservedBytes: 0 };
    queue.start(request);
    return request;
  };
  return { state, messenger, scheduler, started, queue, start };
}

describe('a handler with large replies', () => {
  it('is one whose replies exceed 16 KiB', () => {
    const { state, started, queue, start } = setUp();
    state.isCrowded = true;
    start('a', 16 * KIB);
    const large = start('a', 16 * KIB + 1);
    expect([started, queue.waiting]).toEqual([[1], [large]]);
  });

  it('waits while running handlers have reserved the room of its caller, or that of all', () => {
    const { started, start } = setUp();
    for (const caller of 'aaabb') start(caller);
    expect(started).toEqual([1, 2, 4]);
  });

  it.each([
    ['has replied', (queue, request) => queue.firstReplied(request, LARGE)],
    ['has ended', (queue, request) => queue.remove(request)],
    ['has done both', (queue, request) => (queue.firstReplied(request, LARGE), queue.remove(request))],
  ])('starts in order when another %s', (_, release) => {
    const { started, queue, start } = setUp();
    const [first] = [start(), start(), start()];
    release(queue, first);
    const fourth = start();
    expect(queue.startNext()).toBe(false);
    expect([started, queue.waiting]).toEqual([[1, 2, 3], [fourth]]);
  });

  it('does not start after its cancellation, and holds up no later one', () => {
    const { started, queue, start } = setUp();
    for (const request of [start(), start(), start()]) queue.remove(request);
    start();
    start();
    expect([started, queue.waiting]).toEqual([[1, 2, 4, 5], []]);
  });

  it('also waits for its turn in the event loop', () => {
    const { state, scheduler, started, queue, start } = setUp();
    state.isCrowded = true;
    start();
    state.isCrowded = false;
    scheduler.isOpen = false;
    expect([queue.startNext(), started]).toEqual([true, []]);
    expect(scheduler.wait).toHaveBeenCalledWith(queue);
    scheduler.isOpen = true;
    expect([queue.startNext(), started]).toEqual([false, [1]]);
    scheduler.isOpen = false;
    expect(queue.startNext()).toBe(false);
  });
});

it("a handler's usual reply size starts at its first, and follows later ones by an eighth", () => {
  const { queue, start } = setUp();
  const request = start('a', 0);
  const sizes = [800, 1_600].map(bytes => (queue.firstReplied(request, bytes), request.registration.replyBytes));
  expect(sizes).toEqual([800, 900]);
});

it.each([
  { total: 260 * MIB - 1, inLane: 0, bytes: LARGE, admits: true },
  { total: 260 * MIB, inLane: 0, bytes: LARGE, admits: false },
  { total: 260 * MIB, inLane: KIB, bytes: 15 * KIB, admits: true },
  { total: 260 * MIB, inLane: KIB, bytes: 15 * KIB + 1, admits: false },
  { total: 0, inLane: 2 * MIB - 1, bytes: 1, admits: true },
  { total: 0, inLane: 2 * MIB, bytes: 1, admits: false },
])('a large reply is refused beyond the overdraft, or if its stream has half of the queue: %j', each => {
  const { state, messenger, queue, start } = setUp();
  messenger.queuedBytes = each.total;
  state.inLane = each.inLane;
  expect(queue.admits(Object.assign(start(), { hasReplied: true }), each.bytes)).toBe(each.admits);
});

it.each([
  { inLane: 0, isCrowded: true, isWritable: true },
  { inLane: 1, isCrowded: true, isWritable: false },
  { inLane: 256 * KIB - 1, isCrowded: false, isWritable: true },
  { inLane: 256 * KIB, isCrowded: false, isWritable: false },
])('a stream pauses at 256 KiB, or at once in a crowded queue: %j', ({ isWritable, ...own }) => {
  const { state, queue, start } = setUp();
  Object.assign(state, own);
  expect(queue.isWritable(start('a', 0))).toBe(isWritable);
});

it('all writers of a paused stream go on when it has room, and not before', async () => {
  const { state, queue, start } = setUp();
  const request = start('a', 0);
  const goOn = vi.fn<() => void>();
  state.inLane = MIB;
  for (let i = 0; i < 2; i++) void queue.whenWritable(request).then(goOn);
  await queue.resume();
  expect(goOn).not.toHaveBeenCalled();
  state.inLane = 0;
  await queue.resume();
  expect(goOn).toHaveBeenCalledTimes(2);
  state.inLane = MIB;
  void queue.whenWritable({ ...request, isOver: true }).then(goOn);
  await Promise.resolve();
  expect(goOn).toHaveBeenCalledTimes(3);
});
