import { describe, expect, it } from 'vitest';
import { Frame } from '../../../lib/engine/wire/frame.js';
import { MessagePackWriter } from '../../../lib/engine/wire/message-pack-writer.js';
import { clusterWithInsider } from './insider-cluster.js';

describe('a member that sends malformed frames', () => {
  it('cannot claim the memory of a large message with its first segment', () => {
    const { cluster, insider, target } = clusterWithInsider(33);
    const writer = new MessagePackWriter(200);
    const id = new Uint8Array(16);
    for (let i = 0; i < 5_000; i++) {
      id[0] = i & 255;
      id[1] = i >> 8;
      writer.reset();
      writer.array(8);
      for (const value of [Frame.segment, 1]) writer.uint(value);
      writer.bytes(id);
      for (const value of [7, 2_000, 0, 2_000]) writer.uint(value);
      writer.bytes(new Uint8Array(10));
      insider.send(writer.take());
      if (i % 100 === 0) cluster.advance(2);
    }
    const metrics = target.engine.metrics();
    expect(metrics.incompleteBytes).toBeLessThanOrEqual(8 * 1_048_576);
    expect(metrics.incompleteMessages).toBeLessThanOrEqual(4_096);
    expect(metrics['drop.reassembly_full']).toBeGreaterThan(0);
  });
});
