import { describe, expect, it } from 'vitest';
import { PathSelector } from '../../../../lib/engine/unicast/path-selector.js';
import { MEMBER, UnicastLab } from '../../../support/engine/unicast-lab.js';

/** A stream that has left the direct path several times, each time that many frames after its return. */
function createFlapping({ failovers = 3, frames = 24, directMs = 40, relayMs = directMs } = {}) {
  const lab = new UnicastLab();
  const member = lab.connect();
  const relay = lab.link(2);
  const selector = new PathSelector(MEMBER, lab.context, lab.peers, lab);
  selector.directDelay.sample(directMs, 0);
  let number = 0;
  const relayFrame = (lostNumber = 0) => selector.recordRelayed(++number, lostNumber);
  /** Returns the state after each probe. */
  const probe = (count = 1, isAnswered = true) =>
    Array.from({ length: count }, () => {
      relayFrame();
      selector.recordProbe(0);
      if (isAnswered) selector.ackedDirectly(number, 0);
      return selector.name;
    });
  for (let i = 0; i < failovers; i++) {
    if (i > 0) probe();
    number += frames;
    selector.ackedVia(relay, number, 0);
    selector.delay.sample(relayMs, 0);
  }
  return { member, selector, probe, relayFrame, departedAt: number };
}

describe('a direct path that keeps losing the stream', () => {
  it.each([
    [{}, 'relayed'],
    [{ failovers: 2 }, 'direct'],
    [{ frames: 25 }, 'direct'],
    [{ directMs: 1.6 }, 'relayed'],
    [{ directMs: 1.5 }, 'direct'],
    [{ relayMs: 120 }, 'relayed'],
    [{ relayMs: 121 }, 'direct'],
  ])('with %j, is %s after an answered probe', (options, name) => {
    expect(createFlapping(options).probe()).toEqual([name]);
  });

  it('wins the stream back with eight answered probes in a row', () => {
    const { probe } = createFlapping();
    probe(7);
    probe(1, false);
    expect(probe(8)).toEqual([...Array(7).fill('relayed'), 'direct']);
  });

  it('is probed 400 ms after each answer is due', () => {
    const { selector, probe } = createFlapping();
    probe();
    expect([439, 440].map(now => selector.isProbeDue(now))).toEqual([false, true]);
  });

  it('does not win the stream back with a handshake', () => {
    const { member, selector } = createFlapping();
    selector.connected(member);
    expect(selector.name).toBe('bypassed');
  });

  it.each([
    ['the relay', 1, true, 'direct'],
    ['the direct path', 0, false, 'relayed'],
  ])('after a retransmission of a frame that %s carried (%i), has a probe due: %s', (_, offset, isDue, name) => {
    const { selector, probe, relayFrame, departedAt } = createFlapping();
    probe();
    relayFrame(departedAt + offset);
    expect([selector.isProbeDue(0), ...probe()]).toEqual([isDue, name]);
  });
});
