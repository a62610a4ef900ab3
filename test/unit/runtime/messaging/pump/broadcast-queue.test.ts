import { beforeEach, describe, expect, it } from 'vitest';
import type { BroadcastResult } from '../../../../../lib/engine/broadcast/dissemination.js';
import {
  ACCEPTED,
  BroadcastQueue,
  ENTRY_BYTES,
  TURN_BROADCASTS,
  TURN_BYTES,
} from '../../../../../lib/runtime/messaging/pump/broadcast-queue.js';
import { GwyhClosedError, GwyhQueueFullError } from '../../../../../lib/shared/errors.js';
import { CHANNEL, times } from '../../node-lab.js';

const MAX_BYTES = 100 * (ENTRY_BYTES + 1);

let sent: Uint8Array[];
let answer: BroadcastResult;
let turnEnds: (() => void)[];
let queue: BroadcastQueue;

beforeEach(() => {
  sent = [];
  answer = 'accepted';
  turnEnds = [];
  queue = new BroadcastQueue(
    payload => {
      if (answer === 'accepted') sent.push(new Uint8Array(payload));
      return answer;
    },
    MAX_BYTES,
    callback => void turnEnds.push(callback),
  );
});

function broadcast(bytes) {
  queue.throwIfFull('', bytes);
  return queue.trySend(bytes, undefined)
    ? queue.accepted(bytes.length)
    : queue.enqueue(bytes, undefined, () => undefined);
}

const payload = (content: number, bytes = 1) => new Uint8Array(bytes).fill(content);

describe('a broadcast', () => {
  it('that waits keeps what it was, whatever becomes of the buffer, and of those that waited before', async () => {
    answer = 'queue_full';
    const buffer = Buffer.alloc(100, 1);
    const first = broadcast(buffer);
    buffer.fill(2);
    answer = 'accepted';
    queue.retry();
    answer = 'queue_full';
    const second = broadcast(buffer);
    const third = broadcast(payload(3, 100));
    buffer.fill(4);
    answer = 'accepted';
    queue.retry();
    await Promise.all([first, second, third]);
    expect(sent).toEqual([payload(1, 100), payload(2, 100), payload(3, 100)]);
  });

  it('waits for room, behind those that came before', async () => {
    answer = 'queue_full';
    const done: number[] = [];
    const promises = [1, 2].map(async content => {
      await broadcast(payload(content));
      done.push(content);
    });
    answer = 'accepted';
    promises.push(Promise.resolve(broadcast(payload(3))).then(() => void done.push(3)));
    expect([queue.length, queue.bytes]).toEqual([3, 3]);
    queue.retry();
    await Promise.all(promises);
    expect(sent.map(each => each[0])).toEqual([1, 2, 3]);
    expect(done).toEqual([1, 2, 3]);
    expect([queue.length, queue.bytes]).toEqual([0, 0]);
  });
});

describe('the bounds of what waits', () => {
  beforeEach(() => {
    answer = 'queue_full';
  });

  it('count the overhead of each entry', async () => {
    for (let i = 0; i < 100; i++) void broadcast(payload(1));
    expect(() => broadcast(payload(1))).toThrow(GwyhQueueFullError);
    expect([queue.length, queue.refused]).toEqual([100, 1]);
  });
});

describe('a loop that awaits each broadcast', () => {
  it('lets the rest of the process run now and then', () => {
    for (let turn = 1; turn <= 2; turn++) {
      const outcomes = Array.from({ length: TURN_BROADCASTS }, () => broadcast(payload(1)));
      expect(outcomes.findIndex(outcome => outcome !== ACCEPTED)).toBe(TURN_BROADCASTS - 1);
      expect(turnEnds).toHaveLength(turn);
      turnEnds.at(-1)();
    }
  });

  it('does so sooner when the messages are large', () => {
    expect(broadcast(payload(1, TURN_BYTES))).not.toBe(ACCEPTED);
    turnEnds[0]();
    expect(broadcast(payload(1))).toBe(ACCEPTED);
  });
});

describe('the promises of broadcasts', () => {
  it('resolve in call order, whether they were accepted, yielded or waited', async () => {
    const resolved = [];
    const call = (number, bytes = 1) => broadcast(payload(1, bytes)).then(() => resolved.push(number));
    const calls = [call(0), call(1, TURN_BYTES), call(2)];
    answer = 'queue_full';
    calls.push(call(3));
    answer = 'accepted';
    queue.retry();
    calls.push(call(4));
    await Promise.all(calls);
    expect(resolved).toEqual([0, 1, 2, 3, 4]);
  });
});

describe('closing', () => {
  it('rejects what waits', async () => {
    answer = 'queue_full';
    const waiting = broadcast(payload(1));
    queue.close(new GwyhClosedError('closed'));
    await expect(waiting).rejects.toThrow('closed');
    expect([queue.length, queue.bytes]).toEqual([0, 0]);
  });
});

const enqueue = (bytes, zones) =>
  void queue.enqueue(new Uint8Array(bytes), zones, () => undefined).catch(() => undefined);

describe('with a lane for a channel, the send queue', () => {
  let room;
  beforeEach(() => {
    [room, sent] = [0, []];
    const send = (_payload, zones, isForced) => {
      if (!isForced && room-- <= 0) return 'queue_full';
      sent.push(zones ? 'channel' : 'own');
      return 'accepted';
    };
    queue = new BroadcastQueue(send, 4 * ENTRY_BYTES, () => undefined);
  });

  it('gives its lanes equal bytes', () => {
    times(4, () => enqueue(968));
    times(8, () => enqueue(468, [CHANNEL]));
    room = 2;
    queue.retry();
    expect(sent).toEqual(['own', 'channel', 'channel', 'own', 'channel', 'channel']);
  });

  it('lets a lane catch up on at most 256 KiB without waiting for room', () => {
    room = 1;
    queue.trySend(new Uint8Array(1_000_000), undefined);
    expect(times(5, () => queue.trySend(new Uint8Array(65_536 - 32), [CHANNEL]))).toEqual([
      true,
      true,
      true,
      true,
      false,
    ]);
  });

  it('keeps the order of a lane for notices, and when it is full drops those that nothing depends on', () => {
    const notify = isKept => queue.notify(new Uint8Array(1), ['notice'], undefined, isKept);
    enqueue(1);
    room = 1;
    times(3, () => notify(false));
    expect([queue.length, queue.isFull(''), queue.isFull(CHANNEL)]).toEqual([3, true, false]);
    notify(true);
    expect([sent, queue.length, queue.countBroadcasts(), queue.memoryOf('')]).toEqual([
      [],
      4,
      1,
      4 * (ENTRY_BYTES + 1),
    ]);
    queue.close(new Error('closed'));
    expect([queue.length, queue.bytes]).toEqual([0, 0]);
  });
});
