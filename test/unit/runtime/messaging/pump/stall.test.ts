import { expect, it } from 'vitest';
import type { GwyhEngine } from '../../../../../lib/engine/engine.js';
import { EnginePump } from '../../../../../lib/runtime/messaging/pump/engine-pump.js';
import { MAX_STALL_ANNOUNCEMENTS, mayAnnounceAfterStall } from '../../../../../lib/runtime/messaging/pump/stall.js';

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

it('engines with late timers learn whether they may announce', () => {
  const timers: (() => void)[] = [];
  const network = {
    now: () => 2_000,
    schedule: (_at: number, callback: () => void) => {
      timers.push(callback);
      return () => undefined;
    },
    endOfTurn: () => undefined,
  };
  const answers: boolean[] = [];
  const engine = {
    deadline: () => 2_000,
    nextTransmit: () => undefined,
    nextEvent: () => undefined,
    timeout: (_now: number, _lateMs: number, mayAnnounce: () => boolean) => void answers.push(mayAnnounce()),
  } as unknown as GwyhEngine;
  const socket = { send: () => undefined, queuedBytes: 0 };
  for (let i = 0; i < 2 * MAX_STALL_ANNOUNCEMENTS; i++)
    new EnginePump(engine, network, socket, () => undefined).drain();
  for (const fire of timers.splice(0)) fire();
  expect(answers).toEqual(Array.from({ length: 2 * MAX_STALL_ANNOUNCEMENTS }, (_, i) => i < MAX_STALL_ANNOUNCEMENTS));
});
