import { describe, expect, it } from 'vitest';
import { AckAllowance } from '../../../../lib/engine/unicast/ack-delay.js';

/** An allowance after one message of 100 bytes. */
function after(mode) {
  const acks = new AckAllowance();
  acks.request(mode, 0, 0);
  acks.record(mode, 100);
  return acks;
}

describe('AckAllowance', () => {
  it.each([
    ['normal', 'deferred', 'normal', false],
    ['normal', 'delayed', 'normal', false],
    ['delayed', 'deferred', 'delayed', false],
    ['delayed', 'normal', 'normal', true],
    ['deferred', 'delayed', 'delayed', true],
    ['deferred', 'deferred', 'deferred', false],
  ])('with a %s message in flight, a %s one makes acks %s', (first, second, mode, isDueSooner) => {
    const acks = after(first);
    expect([acks.request(second, 99, 0), acks.mode]).toEqual([isDueSooner, mode]);
  });

  it.each(['normal', 'delayed'])('ignores a %s message once it is acknowledged', mode => {
    const acks = after(mode);
    acks.request('deferred', 100, 0);
    expect(acks.mode).toBe('deferred');
  });

  it('counts the delay from the oldest frame', () => {
    expect(['normal', 'delayed', 'deferred'].map(mode => Math.round(after(mode).remainingMs(0, 20)))).toEqual([
      0, 200, 1_080,
    ]);
  });

  it('counts a shorter delay from the message that asked for it', () => {
    const acks = after('deferred');
    acks.request('delayed', 0, 700);
    expect(acks.remainingMs(0, 700)).toBeCloseTo(220);
  });

  it('keeps acks normal after a loss, until what was sent has arrived', () => {
    const acks = after('deferred');
    acks.revoke(100, 0);
    acks.request('deferred', 99, 0);
    expect(acks.mode).toBe('normal');
  });
});
