import { expect, it, vi } from 'vitest';
import { ShutdownState } from '../../../../lib/runtime/base/shutdown-state.js';
import { Heir } from '../../../../lib/runtime/groups/heir.js';

it.each([
  ['announce', 'stores dead letters', { stores: true }, true, 1],
  ['announce', 'stores none', {}, false, 0],
  ['announce', 'refuses them already', { stores: true, phase: 'refusingDeadLetters' }, false, 0],
  ['resign', 'is an heir', { isHeir: true }, false, 1],
  ['resign', 'is no heir', {}, false, 0],
])('%s() of a node that %s updates its profile only if needed', (method, _, given, expected, changes) => {
  const { stores = false, isHeir = false, phase = 'draining' } = given;
  const shutdown = new ShutdownState(0);
  shutdown.enter(phase, 0);
  const handlers = { groups: { isHeir, takesDeadLetters: () => stores }, changed: vi.fn<() => void>() };
  new Heir({ messenger: { on() {} }, shutdown, handlers })[method]();
  expect([handlers.groups.isHeir, handlers.changed.mock.calls.length]).toEqual([expected, changes]);
});
