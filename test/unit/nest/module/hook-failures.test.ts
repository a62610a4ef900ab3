import { Injectable, Scope } from '@nestjs/common';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  GwyhClientProxy,
  GwyhModule,
  GwyhNode,
  GwyhRecordBuilder,
  OnGwyhMissed,
  OnGwyhUndelivered,
} from '../../../../lib/index.js';
import { nestReportsHandlerErrors } from '../../../../lib/nest/internals/logged-errors.js';
import { expectInit } from '../../../../lib/nest/module/init-warning.js';
import { KillDeadline } from '../../../../lib/nest/module/kill-deadline.js';
import { GracePeriod } from '../../../../lib/nest/options/grace-period.js';
import { internalsOf } from '../../../../lib/runtime/node-internals.js';
import { moduleOf, startCluster } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';

async function start(provider, options = {}) {
  const logger = new MemoryLogger();
  const imports = [GwyhModule.forRoot({ logger, ...options })];
  const cluster = await startCluster(1, moduleOf({ imports, providers: [provider] }));
  return { cluster, app: cluster.apps[0], logger };
}

describe('@OnGwyhMissed()', () => {
  it('gets what was missed during the startup afterwards, once, and its failure is logged', async () => {
    const calls = [];
    class Cache {
      constructor(private readonly node) {}

      async onModuleInit() {
        await this.node.start();
        const { clock } = this.node;
        for (const count of [1, 2]) {
          internalsOf(this.node).reportMissed({ reason: 'delayed', count });
          clock.advance(2_000);
        }
        calls.push('init');
      }

      @OnGwyhMissed()
      flush({ count }) {
        calls.push(count);
        throw new Error('No.');
      }
    }
    const { cluster, logger } = await start({
      provide: Cache,
      inject: [GwyhNode],
      useFactory: node => new Cache(node),
    });
    await cluster.settle();
    expect(calls).toEqual(['init', 3]);
    expect(logger.of('error')).toEqual([expect.stringContaining('method Cache.flush() failed: Error: No.')]);
  });

  it('refuses a static method', () => {
    expect(() => OnGwyhMissed()(class Cache {}, 'flush')).toThrow('Cache.flush() is static');
  });
});

describe('@OnGwyhUndelivered()', () => {
  it('gets the key and the headers apart, and shutdown warns of a call that outlasts the grace period', async () => {
    const events = [];
    @Injectable()
    class DeadLetters {
      @OnGwyhUndelivered()
      store(event) {
        events.push(event);
        return new Promise(() => {});
      }
    }
    const { cluster, app, logger } = await start(DeadLetters, { gracePeriodMs: 1 });
    const record = new GwyhRecordBuilder(1).setKey('k').setHeaders({ by: 'me' }).build();
    app.get(GwyhClientProxy).forService('absent').emit('a', record);
    await cluster.close();
    expect(events).toEqual([
      expect.objectContaining({ data: 1, key: 'k', headers: { by: 'me' }, attempts: 0, count: 1, confirm: false }),
    ]);
    expect(logger.of('warn')).toContainEqual(
      expect.stringContaining('1 calls of @OnGwyhUndelivered() are still running after 1 ms'),
    );
  });

  it('refuses a request-scoped provider', async () => {
    @Injectable({ scope: Scope.REQUEST })
    class DeadLetters {
      @OnGwyhUndelivered()
      store() {}
    }
    await expect(start(DeadLetters)).rejects.toThrow('cannot be used in DeadLetters');
  });
});

it('a process that exits warns once of the applications that were not initialized', () => {
  const before = process.listeners('beforeExit');
  const warn = vi.fn<(...args) => unknown>();
  const cancels = [1, 2, 3].map(() => expectInit({ warn }));
  cancels[0]();
  // An application of an earlier test may have added the listener.
  const listeners = process.listeners('beforeExit').filter(each => each.name === 'warn' || !before.includes(each));
  for (const listener of [...listeners, ...listeners]) {
    process.off('beforeExit', listener);
    listener(0);
  }
  expect([listeners.length, warn.mock.calls]).toEqual([1, [['GWYH_MODULE_NOT_INITIALIZED', expect.any(String)]]]);
  const { length } = process.listeners('beforeExit');
  expectInit({ warn })();
  expect(process.listeners('beforeExit')).toHaveLength(length);
});

it.each([
  [1_000, 8_000],
  [30_000, 28_000],
])('with a grace period of %i ms, a kill is near after %i ms in which no HTTP is served', (gracePeriodMs, ms) => {
  vi.useFakeTimers();
  onTestFinished(() => vi.useRealTimers());
  const onNear = vi.fn<(...args) => unknown>();
  const deadline = new KillDeadline(new GracePeriod(gracePeriodMs).killNearMs, onNear);
  const answers = [true, false];
  deadline.isServing = () => answers.shift();
  const counts = [ms, ms - 1, 1].map(step => {
    deadline.start();
    vi.advanceTimersByTime(step);
    return onNear.mock.calls.length;
  });
  expect([counts, vi.getTimerCount()]).toEqual([[0, 0, 1], 0]);
});

it.each([
  [{ message: 'Internal server error' }, true],
  [{ message: 'Declined.' }, false],
  [new Error('Internal server error'), false],
  ['text', false],
  [null, false],
])('an older Nest has logged the failure %j by itself: %s', (error, isLogged) => {
  expect(nestReportsHandlerErrors({}, error)).toBe(isLogged);
});
