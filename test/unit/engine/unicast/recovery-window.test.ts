import { describe, expect, it } from 'vitest';
import { RecoveryWindow } from '../../../../lib/engine/unicast/recovery-window.js';

describe('the recovery window', () => {
  it.each([
    [1, 1],
    [16, 8],
    [17, Infinity],
  ])('after a loss with %i frames in flight allows %d', (inFlight, frames) => {
    const window = new RecoveryWindow();
    window.reduce(1, 20, inFlight);
    expect(window.frames).toBe(frames);
  });

  it('halves once for the frames that were in flight together', () => {
    const window = new RecoveryWindow();
    window.reduce(1, 20, 16);
    window.reduce(20, 30, 16);
    expect(window.frames).toBe(8);
    window.reduce(21, 30, 16);
    expect(window.frames).toBe(4);
  });

  it('grows by one frame for each window of acks, and ends above 16 frames', () => {
    const window = new RecoveryWindow();
    window.reduce(1, 20, 16);
    window.acknowledge();
    expect(window.frames).toBe(8.125);
    window.frames = 15.9;
    window.acknowledge();
    expect(window.frames).toBeLessThan(16);
    window.acknowledge();
    expect(window.frames).toBe(Infinity);
  });
});
