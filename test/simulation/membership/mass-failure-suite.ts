import { expect, it } from 'vitest';
import { startSettled } from './settled-cluster.js';

export function testMassFailure(size: number) {
  it(`a third of ${size} nodes that are killed together are down everywhere within eight seconds`, () => {
    const cluster = startSettled(size, { seed: 2 });
    for (const [place, node] of cluster.nodes.entries()) if (place % 3 === 1) node.kill();
    cluster.advance(8_000);
    const living = cluster.nodes.filter(node => node.isRunning);
    const survivors = (2 * size) / 3;
    expect(living.map(node => node.engine.members.length)).toEqual(Array(survivors).fill(survivors - 1));
  });
}
