import { numberText, spreadText } from '../../report/text.js';

export const INVALIDATIONS = 8;

/** For one instance. Times are CPU time. */
export interface Changes {
  /** Once every member has invalidated a key. */
  readonly heapMb: number;
  /** In a second, without and with a member that has crashed. */
  readonly idleMs: number;
  readonly missingMs: number;
  /** For another member's change, beyond the idle rate. */
  readonly joinMs: number;
  readonly leaveMs: number;
  readonly crashMs: number;
  readonly tenthMs: number;
}

export interface Confirmation {
  readonly isConfirmed: boolean;
  /** In virtual time, in which work takes none. */
  readonly waitMs: number;
  readonly cpuMs: number;
}

export interface SimulatedSize {
  readonly size: number;
  readonly runs: Changes[];
  confirmation?: Confirmation;
}

export interface Arrivals {
  readonly due: number;
  readonly arrived: number;
  readonly medianMs: number;
  readonly slowestMs: number;
  /** The longest stall of a process. */
  readonly stallMs: number;
  readonly missed: number;
}

export interface SocketsResult {
  readonly size: number;
  readonly joinSeconds: number;
  readonly idleCores: number;
  /** Undefined if the call has failed. */
  readonly confirmMs: number | undefined;
  readonly calm: Arrivals;
  readonly crash: Arrivals;
  /** From the crash until the processes were idle again. */
  readonly recoverySeconds: number;
  readonly falseDowns: number;
  readonly warnings: readonly string[];
}

export interface ScaleResult {
  readonly sizes: readonly SimulatedSize[];
  readonly sockets?: SocketsResult;
}

type Table = [head: string[], rows: string[][]];

const CHANGE_TITLES: Record<keyof Changes, string> = {
  heapMb: 'Heap, MB',
  idleMs: 'Idle CPU, ms a second',
  missingMs: 'The same while a member is missing',
  joinMs: 'CPU for a join, ms',
  leaveMs: 'CPU for a leave, ms',
  crashMs: 'CPU for a crash, ms',
  tenthMs: 'CPU when a tenth crashes, ms',
};

export function simulatedTable(sizes: readonly SimulatedSize[]): Table {
  const row = (title: string, cell: (size: SimulatedSize) => (number | undefined)[]): string[] => [
    title,
    ...sizes.map(size => spreadText(cell(size))),
  ];
  const names = Object.keys(CHANGE_TITLES) as (keyof Changes)[];
  return [
    ['Members', ...sizes.map(({ size }) => numberText(size))],
    [
      ...names.map(name => row(CHANGE_TITLES[name], ({ runs }) => runs.map(run => run[name]))),
      row('First `confirm`: network time, ms', ({ confirmation }) => [confirmation?.waitMs]),
      row('First `confirm`: CPU, ms', ({ confirmation }) => [confirmation?.cpuMs]),
    ],
  ];
}

function arrivalsRow(title: string, runs: readonly Arrivals[]): string[] {
  const total = (name: keyof Arrivals): string => numberText(runs.reduce((sum, run) => sum + run[name], 0));
  const spread = (name: keyof Arrivals): string => spreadText(runs.map(run => run[name]));
  return [title, `${total('arrived')} of ${total('due')}`, spread('medianMs'), spread('slowestMs')];
}

export function socketsTable(runs: readonly SocketsResult[]): Table {
  const [calm, crash] = [runs.map(run => run.calm), runs.map(run => run.crash)];
  return [
    ['Invalidations', 'Arrived', 'Median, ms', 'Slowest, ms'],
    [arrivalsRow('At rest', calm), arrivalsRow('While a tenth crashes', crash)],
  ];
}
