interface Rule {
  readonly title: string;
  /** Whether `after` is acceptable. `before` is absent if the earlier figures lack this column. */
  allows(after: number, before: number | undefined): boolean;
  readonly isHigherBetter?: boolean;
  /** Whether one bad seed is a fault, and not bad luck. */
  readonly countsEverySeed?: boolean;
  /** Whether the manual rules it out, so that one case fails whatever the releases do. */
  readonly isForbidden?: boolean;
}

/** Percent. A larger change means that the nodes keep a disturbance going by themselves. */
const MAX_LOAD_CHANGE = 15;

function growsAtMost(ratio: number, margin: number): Rule['allows'] {
  return (after, before = Infinity) => after <= ratio * before + margin;
}

const RULES = {
  lost: { title: 'lost', allows: growsAtMost(1, 0), countsEverySeed: true },
  lostSilently: { title: 'silently', allows: growsAtMost(1, 0), countsEverySeed: true },
  lostAtNewService: { title: 'silently, new service', allows: growsAtMost(1, 0), countsEverySeed: true },
  duplicates: { title: 'duplicates', allows: after => after === 0, countsEverySeed: true, isForbidden: true },
  swaps: { title: 'swaps', allows: after => after === 0, countsEverySeed: true, isForbidden: true },
  reruns: { title: 'reruns', allows: growsAtMost(1.25, 1) },
  failedEmits: { title: 'failed emits', allows: growsAtMost(1.25, 1) },
  p50Ms: { title: 'p50 ms', allows: growsAtMost(1.25, 2) },
  p99Ms: { title: 'p99 ms', allows: growsAtMost(1.25, 5) },
  slowP99Ms: { title: 'slow p99 ms', allows: growsAtMost(1.25, 5) },
  jobP99Ms: { title: 'job p99 ms', allows: growsAtMost(1.25, 5) },
  emitMs: { title: 'emit ms', allows: growsAtMost(1.25, 1) },
  closeMs: { title: 'close ms', allows: growsAtMost(1.25, 100) },
  recoveryMs: { title: 'recovery ms', allows: growsAtMost(1.25, 2_000) },
  bytes: { title: 'bytes', allows: growsAtMost(1.25, 10_000) },
  zoneBytes: { title: 'between zones', allows: growsAtMost(1.25, 10_000) },
  datagrams: { title: 'datagrams', allows: growsAtMost(1.25, 100) },
  warnings: { title: 'warnings', allows: growsAtMost(1.25, 0) },
  missed: { title: 'missed', allows: growsAtMost(1.25, 0) },
  delivered: { title: 'delivered', allows: (after, before = 0) => after >= 0.75 * before, isHigherBetter: true },
  loads: { title: 'loads', allows: growsAtMost(1.25, 10) },
  failedReads: { title: 'failed reads', allows: growsAtMost(1.25, 2) },
  stalenessMs: { title: 'staleness ms', allows: growsAtMost(1.25, 500), countsEverySeed: true },
  hiddenMistakes: { title: 'hidden mistakes', allows: growsAtMost(1, 0) },
  staleReads: { title: 'stale reads', allows: after => after === 0, countsEverySeed: true },
  silentlyLate: { title: 'silently late', allows: after => after === 0, countsEverySeed: true },
  finishedJobs: {
    title: 'finished jobs',
    allows: (after, before = 0) => after >= before,
    isHigherBetter: true,
    countsEverySeed: true,
  },
  loadChange: { title: 'load change %', allows: after => after <= MAX_LOAD_CHANGE, countsEverySeed: true },
} satisfies Record<string, Rule>;

export type Column = keyof typeof RULES;
/** Not every row has every column. */
export type Figures = Readonly<Partial<Record<Column, number>>>;

export const COLUMNS: Readonly<Record<Column, Rule>> = RULES;
export const COLUMN_NAMES = Object.keys(COLUMNS) as Column[];

export function worseColumns(before: Figures, after: Figures): Column[] {
  return columnsOf(after).filter(name => !COLUMNS[name].allows(after[name]!, before[name]));
}

/** The median of each figure, or the worst value if every seed counts. */
export function typicalOf(runs: readonly Figures[]): Figures {
  return atRank(runs, name => (COLUMNS[name].countsEverySeed ? runs.length - 1 : runs.length >> 1));
}

export function worstOf(runs: readonly Figures[]): Figures {
  return atRank(runs, () => runs.length - 1);
}

function columnsOf(figures: Figures): Column[] {
  return COLUMN_NAMES.filter(name => figures[name] !== undefined);
}

/** Rank 0 is the best value. */
function atRank(runs: readonly Figures[], rankOf: (name: Column) => number): Figures {
  const entries = columnsOf(runs[0]!).map(name => {
    const values = runs.map(run => run[name]!).toSorted((a, b) => a - b);
    if (COLUMNS[name].isHigherBetter) values.reverse();
    return [name, Math.round(10 * values[rankOf(name)]!) / 10];
  });
  return Object.fromEntries(entries);
}
