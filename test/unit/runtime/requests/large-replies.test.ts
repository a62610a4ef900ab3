import { describe, expect, it, vi } from 'vitest';
import { ServerLab } from './server-lab.js';

const KIB = 1_024;
const MIB = KIB * KIB;

/** A caller has room for two such replies, and all callers together for four. */
function setUp(replyBytes = MIB) {
  const lab = new ServerLab();
  lab.expectReplies(replyBytes);
  return lab;
}

describe('a handler with large replies', () => {
  it.each([
    [[16 * KIB], [1]],
    [[16 * KIB + 1], []],
    [[15 * KIB, 23 * KIB], [1]],
    [[15 * KIB, 24 * KIB], []],
  ])('is one whose usual size, which follows %j by an eighth, exceeds 16 KiB', (sizes, started) => {
    const lab = new ServerLab();
    for (const bytes of sizes) lab.expectReplies(bytes);
    lab.caller.queuedBytes = 2 * MIB;
    lab.request();
    expect(lab.started).toEqual(started);
  });

  it('waits while running handlers have reserved the room of its caller, or that of all, and is returned at a stop', () => {
    const lab = setUp();
    const [second, third] = [lab.add(), lab.add()];
    for (const from of [lab.caller, lab.caller, lab.caller, second, second, third, third]) lab.request({ from });
    lab.server.refuseWaiting('movable');
    expect([lab.started, lab.answers()]).toEqual([
      [1, 2, 4, 5, 6],
      ['busy', 'busy'],
    ]);
  });

  it.each([
    ['has replied', request => request.write(new Uint8Array(MIB))],
    ['has ended', request => request.end()],
    ['has done both', request => request.end(new Uint8Array(MIB))],
  ])('starts in order when another %s, unless it was cancelled', (_, release) => {
    const lab = setUp();
    for (let i = 0; i < 4; i++) lab.request();
    lab.caller.send('cancel', 3);
    release(lab.open[0]);
    lab.request();
    lab.messaging.server.replies.resume();
    expect(lab.started).toEqual([1, 2, 4]);
  });

  it('also waits for its turn in the event loop', () => {
    const lab = setUp();
    lab.caller.queuedBytes = 2 * MIB;
    for (let i = 0; i < 2; i++) lab.request();
    lab.blockLoop();
    lab.caller.queuedBytes = 0;
    lab.messaging.server.replies.resume();
    expect(lab.started).toEqual([]);
    lab.freeLoop();
    lab.open[0].end();
    lab.request();
    expect([lab.started, lab.server.replies.waiting]).toEqual([[1, 2, 3], []]);
  });
});

it.each([
  { others: 260 * MIB - 1, own: 0, bytes: MIB, isSent: true },
  { others: 260 * MIB, own: 0, bytes: MIB, isSent: false },
  { others: 260 * MIB, own: KIB, bytes: 15 * KIB, isSent: true },
  { others: 260 * MIB, own: KIB, bytes: 15 * KIB + 1, isSent: false },
  { others: 0, own: 2 * MIB - 1, bytes: 1, isSent: true },
  { others: 0, own: 2 * MIB, bytes: 1, isSent: false },
])('a large reply is refused beyond the overdraft, or if its stream has half of the queue: %j', each => {
  const lab = new ServerLab({ handle: request => void request.write(new Uint8Array(1)) });
  lab.request();
  lab.add({ queuedBytes: each.others });
  lab.caller.queuedBytes = each.own;
  lab.open[0].write(new Uint8Array(each.bytes));
  expect(lab.answers()).toEqual(each.isSent ? [] : ['failed']);
});

it.each([
  [0, true],
  [1, false],
])('in a crowded queue, a stream with %i bytes queued may go on: %s', (queuedBytes, mayGoOn) => {
  const lab = new ServerLab();
  lab.request();
  lab.caller.queuedBytes = queuedBytes;
  lab.caller.otherLanesBytes = 2 * MIB;
  expect(lab.open[0].write(new Uint8Array(1))).toBe(mayGoOn);
});

it('a stream pauses at 256 KiB, and all its writers go on when it has room', async () => {
  const lab = new ServerLab();
  lab.request();
  const goOn = vi.fn<() => void>();
  lab.caller.queuedBytes = 256 * KIB;
  for (let i = 0; i < 2; i++) void lab.open[0].drained().then(goOn);
  await lab.messaging.server.replies.resume();
  expect(goOn).not.toHaveBeenCalled();
  lab.caller.queuedBytes--;
  await lab.messaging.server.replies.resume();
  expect(goOn).toHaveBeenCalledTimes(2);
});
