import type { Bench } from '../bench.js';
import { Worker } from '../processes.js';
import { textTable } from '../text-table.js';
import type { FileCoverage } from './coverage.js';
import type { Stretch } from './lone-event.js';

/** A node remembers the stall of its start for 10 s. */
const WARM_UP_EVENTS = 130;
const EVENTS = 15;

const TITLES: Record<Stretch, string> = {
  returned: 'emit(), until it returns',
  handled: 'Until a remote handler runs',
};

/** The functions of the real network that read the clock, or ask the event loop for a callback. */
const NETWORK = 'runtime/network/udp-network.js';
const NETWORK_CALLS = { 'Clock readings': 'now', Timers: 'schedule', Immediates: 'endOfTurn', Ticks: 'afterReactions' };

type PathResult = Record<Stretch, FileCoverage[]>;

const decisionsOf = (files: readonly FileCoverage[]): number => files.reduce((sum, each) => sum + each.decisions, 0);

export const path: Bench<PathResult> = {
  summary: 'counts the files and decisions that a lone event passes, by coverage',

  async run() {
    // Optimized code does not count its calls.
    const execArgv = ['--no-opt', '--no-maglev'];
    const [worker] = await Worker.start(new URL('lone-event.js', import.meta.url), [], { execArgv });
    for (let i = 0; i < WARM_UP_EVENTS; i++) await worker.ask({ stretch: 'returned' });
    return { returned: await followTypical(worker, 'returned'), handled: await followTypical(worker, 'handled') };
  },

  table(result) {
    const rows = Object.entries(result).map(([stretch, files]) => {
      const calls = files.find(({ file }) => file === NETWORK)?.calls ?? {};
      const counts = [files.length, decisionsOf(files), ...Object.values(NETWORK_CALLS).map(name => calls[name] ?? 0)];
      return [TITLES[stretch as Stretch], ...counts.map(String)];
    });
    return textTable(['', 'Files', 'Decisions', ...Object.keys(NETWORK_CALLS)], rows);
  },
};

/** The median event, because a heartbeat or a report coincides with some. */
async function followTypical(worker: Worker, stretch: Stretch): Promise<FileCoverage[]> {
  const events: FileCoverage[][] = [];
  for (let i = 0; i < EVENTS; i++) events.push(await worker.ask({ stretch }));
  return events.sort((a, b) => decisionsOf(a) - decisionsOf(b))[EVENTS >> 1]!;
}
