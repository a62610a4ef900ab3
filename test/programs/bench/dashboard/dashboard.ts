import type { Bench } from '../bench.js';
import { until, Worker } from '../processes.js';
import { median } from '../statistics.js';
import { textTable } from '../text-table.js';

const MODES = ['closed', 'in an instance', 'own process'] as const;
const ROUND_MS = 1_300;
/** The page's refresh interval. */
const REFRESH_MS = 500;
const WARM_UP_MS = 4_000;

type Mode = (typeof MODES)[number];
type Joined = { address: string; url: string };

async function startMember(peers: string[], asVisitor = false): Promise<Joined & { worker: Worker }> {
  const [worker] = await Worker.start(new URL('worker.js', import.meta.url), [], { env: {} });
  return { worker, ...(await worker.ask<Joined>({ do: 'join', peers, asVisitor })) };
}

/** Returns a function that measures events per second. */
async function startCluster(hasVisitor: boolean): Promise<(isOpen: boolean, ms: number) => Promise<number>> {
  const emitter = await startMember([]);
  const listeners = await Promise.all([1, 2, 3].map(() => startMember([emitter.address])));
  const { url } = hasVisitor ? await startMember([emitter.address], true) : listeners[0];
  const refresh = (): Promise<unknown> => fetch(`${url}snapshot`).then(reply => reply.json());
  let total = 0;
  const isHandled = async (): Promise<boolean> =>
    (await Promise.all(listeners.map(({ worker }) => worker.ask({ do: 'count' })))).every(count => count === total);
  return async (isOpen, ms) => {
    let refreshing = isOpen ? refresh() : undefined;
    const page = isOpen ? setInterval(() => (refreshing = refresh()), REFRESH_MS).unref() : undefined;
    const start = performance.now();
    const sent = await emitter.worker.ask<number>({ do: 'emit', ms });
    total += sent;
    await until(isHandled, 20_000, 'every listener to handle every event');
    const seconds = (performance.now() - start) / 1_000;
    clearInterval(page);
    await refreshing;
    return sent / seconds;
  };
}

export const dashboard: Bench<{ rounds: Record<Mode, number>[] }> = {
  summary: 'throughput of one emitter and three listeners, with and without an open dashboard',

  async run({ isQuick, progress }) {
    // Two clusters, so that no round measures the seconds after a member joins or leaves.
    const [plain, visited] = await Promise.all([startCluster(false), startCluster(true)]);
    for (const measure of [plain, visited]) await measure(true, WARM_UP_MS);
    const rounds: Record<Mode, number>[] = [];
    for (let i = 0; i < (isQuick ? 2 : 27); i++) {
      const round = {} as Record<Mode, number>;
      for (const k of MODES.keys()) {
        const mode = MODES[(i + k) % MODES.length];
        round[mode] = await (mode === 'own process' ? visited : plain)(mode !== 'closed', ROUND_MS);
      }
      progress(`round ${rounds.push(round)}`);
    }
    return { rounds };
  },

  table: ({ rounds }) =>
    textTable(
      ['dashboard', 'events/s', 'ratio (target 0.95)', 'min', 'max'],
      MODES.map(mode => {
        const ratios = rounds.map(round => round[mode] / round.closed);
        const figures = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map(ratio => ratio.toFixed(2));
        return [mode, median(rounds.map(round => round[mode])).toFixed(0), ...figures];
      }),
    ),
};
