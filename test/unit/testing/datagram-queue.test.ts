import { expect, it } from 'vitest';
import { DatagramQueue } from '../../../lib/testing/datagram-queue.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';

it('delivers many datagrams by arrival time and then in the order sent, while slots are reused', () => {
  const [sent, arrived] = [[], []];
  const queue = new DatagramQueue((...fields) => arrived.push(fields));
  const random = new SeededRandom(3);
  for (let i = 0; i < 20_000; i++) {
    const now = Math.floor(i / 500);
    sent.push([now + random.below(50), `from ${i}`, `to ${i}`, Uint8Array.of(i), i % 2 === 0]);
    queue.push(...sent[i]);
    while (queue.deadline() <= now) queue.fireDue(now);
  }
  expect(sent.length - arrived.length).toBeGreaterThan(10_000);
  while (queue.deadline() < Infinity) queue.fireDue(queue.deadline());
  expect(arrived.join('\n')).toBe(
    sent
      .toSorted((a, b) => a[0] - b[0])
      .map(each => each.slice(1))
      .join('\n'),
  );
});
