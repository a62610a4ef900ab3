import { expect, it } from 'vitest';
import { Timer } from '../../../lib/engine/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

it('a cancelled timer does not fire, and can be set again', () => {
  const network = new VirtualNetwork();
  const start = network.now();
  const firedAfter = [];
  const timer = new Timer(now => void firedAfter.push(now - start));
  network.setTimer(timer, start + 10);
  network.cancelTimer(timer);
  network.advance(20);
  network.setTimer(timer, start + 30);
  network.advance(20);
  expect(firedAfter).toEqual([30]);
});
