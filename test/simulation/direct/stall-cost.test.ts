import { expect, it } from 'vitest';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';

it.each([
  [300, 5_000],
  [900, 5_000],
  [600, 20_000],
])('a listener that stalls for %i ms under events of %i bytes does not make its path lossy', async (ms, bytes) => {
  const hosts = createSwitch();
  const [emitter, listener] = [await addHost(hosts), await addHost(hosts, { a: null })];
  for (const _ of upTo(3)) await addHost(hosts);
  await joinAll(hosts);
  let sent = 0;
  const countAcks = async (events, size) => {
    const before = listener.node.metrics().datagramsSent;
    for (const _ of upTo(events)) {
      void emitter.emit('a', sent++, size);
      await hosts.pass(25);
    }
    return listener.node.metrics().datagramsSent - before;
  };
  await countAcks(8, bytes);
  listener.stall();
  await countAcks(ms / 25, bytes);
  listener.resume();
  await countAcks(80, 100);

  // On a lossy path, every event gets an ack of its own.
  expect(await countAcks(200, 100)).toBeLessThan(100);
  expect(listener.ids()).toEqual(upTo(sent));
});
