import { spreadText, sumText } from '../../report/text.js';

export const CONTENDERS = ['gwyh', 'release', 'redis', 'nats'] as const;
export type Contender = (typeof CONTENDERS)[number];

export const LOW_RATE = 12;
export const TURN_SECONDS = 8;

export interface Figures {
  /** All processes' CPU time for one event. */
  readonly cpuMs: number;
  /** Percent of a core, for each replica. */
  readonly coreShare: number;
  /** For each delivery, including heartbeats. Not measured for the brokers. */
  readonly datagrams?: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly lost: number;
}

export type Run = Partial<Record<Contender, Figures>>;

export interface Row {
  readonly replicas: number;
  readonly eventsPerSecond: number;
  readonly runs: readonly Run[];
}

export interface FleetResult {
  readonly warmUpSeconds: number;
  readonly rows: readonly Row[];
}

export function ratios({ runs }: Row, figure: 'cpuMs' | 'p50Ms' | 'p99Ms', own: Contender, other: Contender): number[] {
  return runs.flatMap(({ [own]: ours, [other]: theirs }) => (ours && theirs ? ours[figure] / theirs[figure] : []));
}

export const FLEET_COLUMNS = [
  'Replicas',
  'Events a second',
  'Transport',
  'CPU, times Redis',
  '% of a core each',
  'Datagrams a delivery',
  'p50 ms',
  'p99 ms',
  'Lost',
];
const TITLES = { gwyh: 'gwyh', release: 'gwyh, other build', redis: 'Redis', nats: 'NATS' };

export function fleetCells(rows: readonly Row[]): string[][] {
  return rows.flatMap(row =>
    CONTENDERS.filter(contender => row.runs[0]![contender]).map(contender => {
      const all = (name: keyof Figures) => row.runs.map(run => run[contender]![name]);
      const cpu = ratios(row, 'cpuMs', contender, 'redis');
      const spreads = [cpu, all('coreShare'), all('datagrams'), all('p50Ms'), all('p99Ms')].map(spreadText);
      return [`${row.replicas}`, `${row.eventsPerSecond}`, TITLES[contender], ...spreads, sumText(all('lost'))];
    }),
  );
}
