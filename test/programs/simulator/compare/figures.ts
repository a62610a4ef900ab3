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
  /** Deliveries that were due and did not happen. */
  lost: { title: 'lost', allows: growsAtMost(1, 0), countsEverySeed: true },
  /** Losses without an error, a count in the emitter's metrics or `missed`. */
  lostSilently: { title: 'silently', allows: growsAtMost(1, 0), countsEverySeed: true },
  /** Events that a new service neither handled nor reported, although they were 15 s old at their emitter's kill. */
  lostAtNewService: { title: 'silently, new service', allows: growsAtMost(1, 0), countsEverySeed: true },
  duplicates: { title: 'duplicates', allows: after => after === 0, countsEverySeed: true, isForbidden: true },
  swaps: { title: 'swaps', allows: after => after === 0, countsEverySeed: true, isForbidden: true },
  /** Runs of a job beyond those that its errors call for. */
  reruns: { title: 'reruns', allows: growsAtMost(1.25, 1) },
  failedEmits: { title: 'failed emits', allows: growsAtMost(1.25, 1) },
  /** From the call until the handler starts, the cache drops the entry or the reply arrives. */
  p50Ms: { title: 'p50 ms', allows: growsAtMost(1.25, 2) },
  p99Ms: { title: 'p99 ms', allows: growsAtMost(1.25, 5) },
  /** Generated scenarios leave slow listeners and jobs out of p50 and p99. A job counts until its end. */
  slowP99Ms: { title: 'slow p99 ms', allows: growsAtMost(1.25, 5) },
  jobP99Ms: { title: 'job p99 ms', allows: growsAtMost(1.25, 5) },
  /** The mean time in `emit()` or `invalidate()`. */
  emitMs: { title: 'emit ms', allows: growsAtMost(1.25, 1) },
  /** The longest `close()` of a replaced instance or a script, until its end or the kill. */
  closeMs: { title: 'close ms', allows: growsAtMost(1.25, 100) },
  /** From the end of a shortage of CPU until the last delivery that took over a second. */
  recoveryMs: { title: 'recovery ms', allows: growsAtMost(1.25, 2_000) },
  /** What all nodes send, until a second after the last delivery. */
  bytes: { title: 'bytes', allows: growsAtMost(1.25, 10_000) },
  zoneBytes: { title: 'between zones', allows: growsAtMost(1.25, 10_000) },
  datagrams: { title: 'datagrams', allows: growsAtMost(1.25, 100) },
  warnings: { title: 'warnings', allows: growsAtMost(1.25, 0) },
  /** How often instances without slow handlers raised `missed`, except once for a late join. */
  missed: { title: 'missed', allows: growsAtMost(1.25, 0) },
  /** Deliveries by the time of the last call. */
  delivered: { title: 'delivered', allows: (after, before = 0) => after >= 0.75 * before, isHigherBetter: true },
  /** Calls of a loader after the caches were warmed. */
  loads: { title: 'loads', allows: growsAtMost(1.25, 10) },
  failedReads: { title: 'failed reads', allows: growsAtMost(1.25, 2) },
  /** The longest time after a commit at which a read gave the old value. */
  stalenessMs: { title: 'staleness ms', allows: growsAtMost(1.25, 500), countsEverySeed: true },
  /** 1 if `verify` did not report the forgotten invalidation. */
  hiddenMistakes: { title: 'hidden mistakes', allows: growsAtMost(1, 0) },
  /** Old values that are read after their invalidation has had time to arrive. */
  staleReads: { title: 'stale reads', allows: after => after === 0, countsEverySeed: true },
  /** Events that were neither handled nor reported within 15 s. */
  silentlyLate: { title: 'silently late', allows: after => after === 0, countsEverySeed: true },
  finishedJobs: {
    title: 'finished jobs',
    allows: (after, before = 0) => after >= before,
    isHigherBetter: true,
    countsEverySeed: true,
  },
  /** How much the offered load differs from the undisturbed run, 10 to 14 s after the disturbance. */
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
