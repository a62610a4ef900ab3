import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, expect, it } from 'vitest';
import { udpNetwork } from '../../../../../lib/runtime/network/udp-network.js';
import { BroadcastQueue, TURN_BROADCASTS } from '../../../../../lib/runtime/messaging/pump/broadcast-queue.js';
import { BURST_EVENTS, LOOP_SENDS, SendBarrier } from '../../../../../lib/runtime/messaging/pump/send-barrier.js';

let emit, counts;

beforeEach(() => {
  const own = (counts = { emitted: 0, sent: 0, sends: 0 });
  const hasUnsent = () => own.emitted > own.sent;
  const queue = new BroadcastQueue(() => 'accepted', Infinity, setImmediate);
  const barrier = new SendBarrier({ hasUnsent, send, afterReactions: udpNetwork.afterReactions });
  function send() {
    if (hasUnsent()) own.sends++;
    own.sent = own.emitted;
    barrier.release();
  }
  // Resolves with whether the message had left. Like a busy pump, this sends at the end of the next turn.
  emit = async (kind = 'channel', backpressure = undefined) => {
    if (!hasUnsent()) setImmediate(() => setImmediate(send));
    const number = ++own.emitted;
    await barrier.hold(kind, queue.accepted(1), backpressure);
    return own.sent >= number;
  };
});

async function countEarlyInLoop(length) {
  let early = 0;
  for (let i = 0; i < length; i++) if (!(await emit())) early++;
  return early;
}

it.each([0, 1])('a loop that exceeds the limit by %i resolves that many messages early', async extra => {
  expect(await countEarlyInLoop(LOOP_SENDS + extra)).toBe(extra);
});

it('a long loop sends once per turn', async () => {
  await countEarlyInLoop(20 * TURN_BROADCASTS);
  expect(counts.sends).toBeLessThanOrEqual(LOOP_SENDS + 20);
});

it.each([100, TURN_BROADCASTS, 1_000])('a loop of %i messages has left before any other I/O', async length => {
  await countEarlyInLoop(length);
  await new Promise(udpNetwork.afterReactions);
  expect(counts.sent).toBe(length);
});

it.each([0, 20_000])('overlapping requests are held beside a loop of %i messages', async length => {
  const loop = countEarlyInLoop(length);
  const requests = [];
  for (let i = 0; i < 200; i++) {
    await nextTurn();
    if (i > 2) requests.push(countEarlyInLoop(4));
  }
  expect(new Set(await Promise.all(requests))).toEqual(new Set([0]));
  await loop;
});

it('concurrent callers share their sends', async () => {
  await Promise.all(Array.from({ length: 50 }, () => countEarlyInLoop(4)));
  expect(counts).toEqual({ emitted: 200, sent: 200, sends: 4 });
});

it.each([
  ['event', BURST_EVENTS],
  ['channel', 100],
])('of 100 %s messages at once, %i are held, and Promise.all() waits for all', async (kind, held) => {
  const haveLeft = await Promise.all(Array.from({ length: 100 }, () => emit(kind)));
  expect([haveLeft.filter(Boolean).length, counts.sent]).toEqual([held, 100]);
});

it('a message has left when its backpressure ends', async () => {
  expect(await emit('event', Promise.resolve())).toBe(true);
});

it("a lone event does not count towards a later turn's burst", async () => {
  await emit('event');
  await nextTurn();
  const haveLeft = await Promise.all(Array.from({ length: BURST_EVENTS }, () => emit('event')));
  expect(haveLeft).toEqual(Array(BURST_EVENTS).fill(true));
});
