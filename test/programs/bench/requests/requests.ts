import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Bench } from '../bench.js';
import { median, medians, rounded } from '../statistics.js';
import { textTable } from '../text-table.js';
import { missingBroker } from '../transports/broker.js';
import type { Timing } from './application.js';
import type { Rounds } from './rounds.js';

const FIGURES: (keyof Timing)[] = ['p50Ms', 'p99Ms', 'perSecond'];

export const requests: Bench<Rounds> = {
  summary: "send() beside Nest's NATS transport, on a non-loopback address",

  async run({ isQuick, progress }) {
    if (missingBroker('nats')) throw new Error('nats-server is not installed: apt-get install nats-server');
    const count = isQuick ? 1 : 7;
    progress(`warm-up, then ${count} x 5 s`);
    const program = fileURLToPath(new URL('./rounds.js', import.meta.url));
    const flags = process.getuid?.() === 0 ? ['--net'] : ['--net', '--map-root-user'];
    const { status, stdout } = spawnSync('unshare', [...flags, process.execPath, program, `${count}`], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    if (status !== 0) throw new Error('The benchmark failed. It needs unshare, ip, and root or user namespaces.');
    return JSON.parse(stdout) as Rounds;
  },

  table({ rounds, natsVersion, inFlight }) {
    const { gwyh, nats } = medians(rounds);
    const ratio = (figure: keyof Timing): string => {
      const ratios = rounds.map(round => round.gwyh[figure] / round.nats[figure]);
      return `${median(ratios).toFixed(2)}x (${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)})`;
    };
    return textTable(
      ['', 'round trip p50, ms', 'p99, ms', `requests/s, ${inFlight} in flight`],
      [
        ['gwyh', ...FIGURES.map(figure => `${rounded(gwyh[figure])}`)],
        [`NATS ${natsVersion}`, ...FIGURES.map(figure => `${rounded(nats[figure])}`)],
        ['gwyh / NATS', ...FIGURES.map(ratio)],
        ['target', 'at most 0.8x', '', 'at least 1.5x'],
      ],
    );
  },
};
