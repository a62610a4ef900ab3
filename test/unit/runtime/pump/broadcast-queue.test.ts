import { beforeEach, describe, expect, it } from 'vitest';
import type { BroadcastResult } from '../../../../lib/engine/broadcast/dissemination.js';
import {
  ACCEPTED,
  BroadcastQueue,
  ENTRY_BYTES,
  TURN_BROADCASTS,
  TURN_BYTES,
} from '../../../../lib/runtime/pump/broadcast-queue.js';
import { GwyhClosedError, GwyhMessageTooLargeError, GwyhQueueFullError } from '../../../../lib/runtime/base/errors.js';
import { EmitWaits, MAX_WAIT_MS } from '../../../../lib/runtime/pump/emit-waits.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';

const MAX_BYTES = 100 * (ENTRY_BYTES + 1);
const MAX_MESSAGE_BYTES = 1_000_000;

let sent: Uint8Array[];
let answer: BroadcastResult;
let turnEnds: (() => void)[];
let queue: BroadcastQueue;
let behind: string | undefined;
let clock: VirtualNetwork;

beforeEach(() => {
  sent = [];
  answer = 'accepted';
  turnEnds = [];
  behind = undefined;
  clock = new VirtualNetwork();
  const waits = new EmitWaits(clock, { warn() {} });
  queue = new BroadcastQueue(
    payload => {
      if (answer === 'accepted') sent.push(payload.slice());
      return answer;
    },
    MAX_BYTES,
    callback => void turnEnds.push(callback),
    MAX_MESSAGE_BYTES,
    { findDelayingListener: () => behind, beginWait: (id, _isEvent, onEnd) => waits.begin(() => id, onEnd) },
  );
});

const payload = (content: number, bytes = 1) => new Uint8Array(bytes).fill(content);

describe('a broadcast', () => {
  it('that waits keeps what it was, whatever becomes of the buffer, and of those that waited before', async () => {
    answer = 'queue_full';
    const buffer = payload(1, 100);
    const first = queue.broadcast(buffer, undefined);
    buffer.fill(2);
    answer = 'accepted';
    queue.retry();
    answer = 'queue_full';
    const second = queue.broadcast(buffer, undefined);
    const third = queue.broadcast(payload(3, 100), undefined);
    buffer.fill(4);
    answer = 'accepted';
    queue.retry();
    await Promise.all([first, second, third]);
    expect(sent).toEqual([payload(1, 100), payload(2, 100), payload(3, 100)]);
  });

  it('for which there is room goes at once', () => {
    expect(queue.broadcast(payload(1), undefined)).toBe(ACCEPTED);
    expect(sent).toEqual([payload(1)]);
  });

  it('that is too large is refused at once', async () => {
    answer = 'too_large';
    await expect(queue.broadcast(payload(1), undefined)).rejects.toThrow(GwyhMessageTooLargeError);
    expect(queue.length).toBe(0);
  });

  it('that is found to be too large when its turn comes is refused then, and holds up nobody', async () => {
    answer = 'queue_full';
    const first = queue.broadcast(payload(1), undefined);
    const second = queue.broadcast(payload(2), undefined);
    answer = 'too_large';
    queue.retry();
    await expect(first).rejects.toThrow(GwyhMessageTooLargeError);
    await expect(second).rejects.toThrow(GwyhMessageTooLargeError);
    expect([queue.length, queue.bytes]).toEqual([0, 0]);
  });

  it('that waits is what it was when it was called for, also from a Buffer that changes meanwhile', async () => {
    answer = 'queue_full';
    const buffer = Buffer.from([1, 2, 3]);
    const waiting = queue.broadcast(buffer, undefined);
    buffer.fill(9);
    answer = 'accepted';
    queue.retry();
    await waiting;
    expect(sent).toEqual([Uint8Array.of(1, 2, 3)]);
  });

  it('waits for room, behind those that came before', async () => {
    answer = 'queue_full';
    const done: number[] = [];
    const promises = [1, 2].map(async content => {
      await queue.broadcast(payload(content), undefined);
      done.push(content);
    });
    answer = 'accepted';
    promises.push(Promise.resolve(queue.broadcast(payload(3), undefined)).then(() => void done.push(3)));
    expect([queue.length, queue.bytes]).toEqual([3, 3]);
    queue.retry();
    await Promise.all(promises);
    expect(sent.map(each => each[0])).toEqual([1, 2, 3]);
    expect(done).toEqual([1, 2, 3]);
    expect([queue.length, queue.bytes]).toEqual([0, 0]);
  });

  it('may be changed as soon as it was handed over', () => {
    answer = 'queue_full';
    const bytes = payload(1);
    void queue.broadcast(bytes, undefined);
    bytes[0] = 9;
    answer = 'accepted';
    queue.retry();
    expect(sent).toEqual([payload(1)]);
  });
});

describe('the bounds of what waits', () => {
  beforeEach(() => {
    answer = 'queue_full';
  });

  it('count the overhead of each entry', async () => {
    for (let i = 0; i < 100; i++) void queue.broadcast(payload(1), undefined);
    await expect(queue.broadcast(payload(1), undefined)).rejects.toBeInstanceOf(GwyhQueueFullError);
    expect([queue.length, queue.refused]).toEqual([100, 1]);
  });

  it('are bytes, though one message may always wait', async () => {
    void queue.broadcast(payload(1, 2 * MAX_BYTES), undefined);
    await expect(queue.broadcast(payload(1), undefined)).rejects.toBeInstanceOf(GwyhQueueFullError);
    expect(queue.length).toBe(1);
  });
});

describe('a loop that awaits each broadcast', () => {
  it('lets the rest of the process run now and then', () => {
    for (let turn = 1; turn <= 2; turn++) {
      const outcomes = Array.from({ length: TURN_BROADCASTS }, () => queue.broadcast(payload(1), undefined));
      expect(outcomes.findIndex(outcome => outcome !== ACCEPTED)).toBe(TURN_BROADCASTS - 1);
      expect(turnEnds).toHaveLength(turn);
      turnEnds.at(-1)();
    }
  });

  it('does so sooner when the messages are large', () => {
    expect(queue.broadcast(payload(1, TURN_BYTES), undefined)).not.toBe(ACCEPTED);
    turnEnds[0]();
    expect(queue.broadcast(payload(1), undefined)).toBe(ACCEPTED);
  });
});

describe('the promises of broadcasts', () => {
  it('resolve in call order, whether they were accepted, yielded or waited', async () => {
    const resolved = [];
    const call = (number, bytes = 1) => queue.broadcast(payload(1, bytes), undefined).then(() => resolved.push(number));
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

describe('a listener that is behind', () => {
  it.each([
    ['until it has room', () => ((behind = undefined), queue.retry())],
    ['for a second at most', () => clock.advance(MAX_WAIT_MS)],
  ])('delays promises %s, in call order, and no broadcast', async (_name, endWait) => {
    const resolved = [];
    const call = number => queue.broadcast(payload(number), undefined).then(() => resolved.push(number));
    behind = 'listener';
    const calls = [call(0)];
    answer = 'queue_full';
    calls.push(call(1));
    answer = 'accepted';
    queue.retry();
    calls.push(call(2));
    await new Promise(resolve => setImmediate(resolve));
    expect([sent.length, queue.taken, resolved]).toEqual([3, 3, []]);
    endWait();
    await Promise.all(calls);
    expect(resolved).toEqual([0, 1, 2]);
  });
});

describe('closing', () => {
  it('rejects what waits', async () => {
    answer = 'queue_full';
    const waiting = queue.broadcast(payload(1), undefined);
    queue.close(new GwyhClosedError('closed'));
    await expect(waiting).rejects.toThrow('closed');
    expect([queue.length, queue.bytes]).toEqual([0, 0]);
  });
});
