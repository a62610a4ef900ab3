import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { FRAGMENT_BYTES, MessageParser } from '../../../lib/engine/unicast/message-framing.js';
import { MessageQueue } from '../../../lib/engine/unicast/message-queue.js';
import { SendStream } from '../../../lib/engine/unicast/send-stream.js';

const MAX_BODY = 140_000;
const SIZES = [0, 1, 100, FRAGMENT_BYTES, FRAGMENT_BYTES + 1, 2 * FRAGMENT_BYTES, 131_072, 131_073, MAX_BODY + 1];
const CONTENT = Buffer.from(Array.from({ length: MAX_BODY + 100 }, (_, i) => i % 251));

/** A queue whose stream is parsed as it is written. The body of message `id` starts at that offset of the content. */
function pipe(chunkBytes = 1_200) {
  const queue = new MessageQueue();
  const received = [];
  const parser = new MessageParser(MAX_BODY, (_kind, id, body, length) => {
    const isIntact = length > MAX_BODY ? body === undefined : CONTENT.subarray(id, id + length).equals(body);
    received.push({ id, length, isIntact });
  });
  function step() {
    const stream = new SendStream(1);
    queue.writeNext(stream);
    while (stream.canSend) parser.push(stream.next(chunkBytes, 0).bytes, 0);
  }
  function flush() {
    while (!queue.isEmpty) step();
    return received.map(({ id }) => id);
  }
  const push = (lane, id, size) => queue.push(lane, 1, id, CONTENT.subarray(id, id + size));
  return { queue, parser, received, push, step, flush };
}

it('delivers each message that was not withdrawn once, intact, and in the order of its lane', async () => {
  const actions = fc.array(fc.tuple(fc.nat(7), fc.nat(3), fc.constantFrom(...SIZES), fc.nat(40)), { size: 'medium' });
  const chunkBytes = fc.integer({ min: 500, max: 5_000 });
  const property = fc.property(actions, chunkBytes, (steps, chunk) => {
    const { queue, received, push, step, flush } = pipe(chunk);
    const sent = [];
    for (const [action, lane, length, n] of steps.slice(0, 50)) {
      if (action < 4) sent.push({ id: sent.length, lane, length, message: push(lane, sent.length, length) });
      else if (action < 6) for (let i = 0; i < n && !queue.isEmpty; i++) step();
      else if (action === 6) queue.withdrawLane(lane);
      else if (sent.length > 0) queue.withdraw(sent[n % sent.length].message);
    }
    flush();
    const written = sent.filter(({ message }) => message.state === 'written');
    expect(sent.filter(({ message }) => message.state === 'withdrawn')).toHaveLength(sent.length - written.length);
    const byLane = list => list.toSorted((a, b) => sent[a.id].lane - sent[b.id].lane);
    expect(byLane(received)).toEqual(byLane(written).map(({ id, length }) => ({ id, length, isIntact: true })));
    expect(queue.bytes).toBe(0);
  });
  await fc.assert(property, { seed: 1, numRuns: 100 });
});

it('lets a smaller message of another lane overtake', () => {
  const { push, step, flush } = pipe();
  push(1, 1, MAX_BODY);
  step();
  push(1, 2, 10);
  push(2, 3, 10_000);
  push(3, 4, 10);
  expect(flush()).toEqual([4, 3, 1, 2]);
});

it('withdraws no message that is partly written', () => {
  const { queue, push, step, flush } = pipe();
  const messages = [1, 2].map(id => push(id, id, 10_000));
  step();
  expect(messages.map(message => queue.withdraw(message))).toEqual([false, true]);
  expect(flush()).toEqual([1]);
});

it('skips only the incomplete message when the receiver frees its buffers', () => {
  const { parser, push, step, flush } = pipe();
  for (const id of [1, 2]) push(id, id, 10_000);
  step();
  parser.discardBody();
  expect(flush()).toEqual([2]);
});

it('joins no fragments of an abandoned stream with those of the next', () => {
  const { parser, received, push, step } = pipe();
  push(1, 1, 10_000);
  step();
  parser.reset();
  const [queue, stream] = [new MessageQueue(), new SendStream(1)];
  queue.push(1, 1, 2, CONTENT.subarray(2, 9_002));
  while (!queue.isEmpty) queue.writeNext(stream);
  parser.push(stream.next(20_000, 0).bytes, 0);
  expect(received).toEqual([{ id: 2, length: 9_000, isIntact: true }]);
});
