// Needs the real clock: virtual time stands still while the application computes.
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { LoopbackCluster, pause } from '../../support/nodes/loopback-cluster.js';

const WAIT = { timeout: 10_000, interval: 10 };

describe('an emitter that has computed since an earlier message of the same turn', () => {
  let cluster, emitter, listener;
  beforeEach(async () => {
    cluster = new LoopbackCluster();
    emitter = await cluster.add();
    listener = await cluster.add();
    await cluster.ready();
    // Until the members know each other's interests, every message is gossiped.
    await pause(500);
  });
  afterEach(() => cluster.close());

  function sendAndCompute() {
    // A small message would leave at once, and end the turn.
    void emitter.broadcast(Buffer.alloc(2_000));
    const end = performance.now() + 100;
    while (performance.now() < end);
  }

  it('reaches a channel listener that has started meanwhile', async () => {
    const channel = emitter.channel('news');
    const received = [];
    sendAndCompute();
    listener.channel('news').onBroadcast(payload => received.push(Buffer.from(payload).toString()));
    await channel.broadcast(Buffer.from('hello'));
    await expect.poll(() => received, WAIT).toEqual(['hello']);
  });

  it('invalidates an entry of a cache that has started meanwhile', async () => {
    const here = new GwyhCache(emitter);
    sendAndCompute();
    const there = new GwyhCache(listener);
    expect(await there.wrap('price', () => 1)).toBe(1);
    await here.invalidate('price');
    await expect.poll(() => there.wrap('price', () => 2), WAIT).toBe(2);
  });
});
