import { expect, it } from 'vitest';
import { SequenceHeap } from '../../../../lib/engine/base/sequence-heap.js';

const SIZE = 23;

it.each([1, 5, 7, 12, 22])('items that were added in steps of %i leave in order, whichever is removed', step => {
  for (let removed = 0; removed < SIZE; removed++) {
    const heap = new SequenceHeap();
    const items = Array.from({ length: SIZE }, (_, sequence) => ({ sequence }));
    for (let i = 0; i < SIZE; i++) heap.push(items[(i * step) % SIZE]);
    heap.remove(items.splice(removed, 1)[0]);
    expect([heap.size, heap.list().length]).toEqual([SIZE - 1, SIZE - 1]);
    const taken = items.map(() => {
      const first = heap.peek();
      heap.remove(first);
      return first;
    });
    expect([taken, heap.peek()]).toEqual([items, undefined]);
  }
});
