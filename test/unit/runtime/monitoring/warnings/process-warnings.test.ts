import { afterEach, describe, expect, it, vi } from 'vitest';
import { Log } from '../../../../../lib/shared/log.js';
import { StoppedLoopWarning } from '../../../../../lib/runtime/monitoring/warnings/stopped-loop-warning.js';
import { udpNetwork } from '../../../../../lib/runtime/network/udp-network.js';

afterEach(() => void vi.restoreAllMocks());

function setUp() {
  const clock = { now: 70_000, idleTime: 20_000, cpuTime: 9_000 };
  for (const name of Object.keys(clock)) vi.spyOn(udpNetwork, name).mockImplementation(() => clock[name]);
  const timers = new Map();
  vi.spyOn(udpNetwork, 'schedule').mockImplementation(
    (at, callback) => (timers.set(callback, at), () => timers.delete(callback)),
  );
  const lines = [];
  const warning = new StoppedLoopWarning({ warn: (_code, line) => lines.push(line) });
  function tick(passed) {
    for (const [name, ms] of Object.entries(passed)) clock[name] += ms;
    for (const callback of Array.from(timers.keys())) if (timers.delete(callback)) callback();
  }
  return { clock, timers, lines, warning, tick };
}

describe('a worker thread whose loop stands still', () => {
  it.each([[{ now: 4_999 }], [{ now: 9_000, idleTime: 4_001 }], [{ now: 5_000, cpuTime: 101 }]])(
    'draws no warning for a short stop, for waiting or for computing: %j',
    passed => {
      const { clock, timers, lines, tick } = setUp();
      for (let i = 0; i < 2; i++) tick(passed);
      expect([lines, [...timers.values()]]).toEqual([[], [clock.now + 1_000]]);
    },
  );

  it('for 5 s without computing draws one warning, which ends the watch', () => {
    const { timers, lines, warning, tick } = setUp();
    tick({ now: 1_000, cpuTime: 900 });
    tick({ now: 5_000, cpuTime: 100 });
    warning.check();
    expect([lines, timers.size]).toEqual([[expect.stringContaining('was stopped for 5 s.')], 0]);
  });

  it('is not watched after the node has closed', () => {
    const { timers, warning } = setUp();
    warning.stop();
    expect(timers.size).toBe(0);
  });
});

describe('a process that exits too early', () => {
  const [UNSENT, RUNNING, SKIPPED] = ['unsentMessages', 'runningHandlers', 'noLeave'];
  const TEXTS = { [UNSENT]: 'with unsent events', [RUNNING]: 'still running', [SKIPPED]: 'without leaving' };

  it.each([
    ['one line for each problem', [[UNSENT], [UNSENT], [RUNNING]], [UNSENT, RUNNING]],
    ['that it has not left the cluster', [[SKIPPED], [UNSENT, { applies: false }]], [SKIPPED]],
    ['not that beside a line with the same remedy', [[SKIPPED], [UNSENT]], [UNSENT]],
    ['that if the other line is muted', [[SKIPPED], [UNSENT, { muted: ['GWYH_SHUTDOWN_INTERRUPTED'] }]], [SKIPPED]],
    ['nothing if it has warned of missing hooks', [[SKIPPED, { setup: 'GWYH_SHUTDOWN_HOOKS_DISABLED' }]], []],
  ])('prints %s', async (_, checks, problems) => {
    // A copy of the module, which the nodes of other tests do not share.
    const { warnAtExit } = await import('../../../../../lib/runtime/monitoring/warnings/exit-warning.js?own');
    const [on, off] = ['on', 'off'].map(name => vi.spyOn(process, name).mockReturnThis());
    const printed = vi.spyOn(console, 'warn').mockReturnValue();
    const removers = checks.map(([problem, { applies = true, muted = [], setup } = {}]) => {
      const log = new Log({ warn() {} }, muted);
      if (setup) log.warnOfSetup(setup, '');
      return warnAtExit(problem, () => applies, log);
    });
    on.mock.calls[0][1]();
    for (const remove of removers) remove();
    expect(printed.mock.calls).toEqual(problems.map(problem => [expect.stringContaining(TEXTS[problem])]));
    expect([on.mock.calls, off.mock.calls]).toEqual([[['exit', expect.any(Function)]], on.mock.calls]);
  });
});
