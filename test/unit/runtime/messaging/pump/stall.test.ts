import { expect, it, vi } from 'vitest';
import { MAX_STALL_ANNOUNCEMENTS, mayAnnounceAfterStall } from '../../../../../lib/runtime/messaging/pump/stall.js';
import { PumpLab } from './lab.js';

const askedAt = (network: object, times: readonly number[]) => times.map(now => mayAnnounceAfterStall(network, now));

it('only a limited number of nodes per process announce themselves after a stall', () => {
  const answers = askedAt(
    {},
    Array.from({ length: 500 }, (_, i) => 1_000 + i),
  );
  expect(answers.filter(Boolean).length).toBe(MAX_STALL_ANNOUNCEMENTS);
});

it('the limit applies per stall and per process', () => {
  const [network, other] = [{}, {}];
  const times = Array.from({ length: MAX_STALL_ANNOUNCEMENTS }, () => 0);
  askedAt(network, times);
  expect([mayAnnounceAfterStall(network, 100), mayAnnounceAfterStall(other, 100)]).toEqual([false, true]);
  expect(mayAnnounceAfterStall(network, 60_000)).toBe(true);
});

it('an engine with a late timer learns whether its process may still announce', () => {
  const lab = new PumpLab();
  const timeout = vi.spyOn(lab.engine, 'timeout');
  lab.setDeadline(10);
  lab.pump.drain();
  lab.pass(10);
  const [[, , mayAnnounce]] = timeout.mock.calls;
  askedAt(lab.network, Array(MAX_STALL_ANNOUNCEMENTS - 1).fill(10));
  expect([mayAnnounce(), mayAnnounce()]).toEqual([true, false]);
});
