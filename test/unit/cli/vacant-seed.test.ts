import dgram from 'node:dgram';
import { EventEmitter } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { afterEach, expect, it, vi } from 'vitest';
import { findCallerOf } from '../../../lib/cli/vacant-seed.js';

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** Searches for 300 ms on mock sockets. `happen` gets each socket once it is bound, and the time. */
async function search(happen, { isTaken = false } = {}) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const steps = [];
  vi.spyOn(timers, 'setTimeout').mockImplementation(ms => new Promise(resolve => setTimeout(resolve, ms)));
  vi.spyOn(dgram, 'createSocket').mockImplementation(() =>
    Object.assign(new EventEmitter(), {
      bind(port, host, onBound) {
        steps.push(`bind ${host}:${port} at ${performance.now()}`);
        if (isTaken) return void this.emit('error', new Error('EADDRINUSE'));
        onBound();
        happen(this, performance.now());
      },
      close(onClosed) {
        steps.push(`close at ${performance.now()}`);
        onClosed();
      },
    }),
  );
  syncBuiltinESMExports();
  const finding = findCallerOf('host', 7, 300);
  await vi.runAllTimersAsync();
  return { caller: await finding, steps, endedAt: performance.now() };
}

it('gives up at once if the port is taken', async () => {
  expect(await search(() => {}, { isTaken: true })).toEqual({
    steps: ['bind host:7 at 0', 'close at 0'],
    endedAt: 0,
  });
});

it('holds a silent port for 80 ms at a time, and frees it for 30 ms in between', async () => {
  const { caller, steps } = await search(() => {});
  expect(caller).toBeUndefined();
  expect(steps).toEqual([0, 110, 220].flatMap(at => [`bind host:7 at ${at}`, `close at ${at + 80}`]));
});

it('returns the first caller from this machine, and leaves no socket or timer', async () => {
  const { caller, steps, endedAt } = await search((socket, at) =>
    socket.emit('message', Buffer.alloc(1), { address: at === 0 ? '10.0.0.1' : '127.0.0.1', port: 7001 }),
  );
  expect([caller, steps.at(-1), endedAt]).toEqual(['127.0.0.1:7001', 'close at 110', 110]);
});
