/** A figure is worse if it exceeds `ratio` times the earlier one, plus `margin`. */
export const COLUMNS = {
  lost: { title: 'lost', ratio: 1, margin: 0 },
  lostSilently: { title: 'silently', ratio: 1, margin: 0 },
  p50Ms: { title: 'p50 ms', ratio: 1.25, margin: 2 },
  p99Ms: { title: 'p99 ms', ratio: 1.25, margin: 5 },
  emitMs: { title: 'emit ms', ratio: 1.25, margin: 1 },
  bytes: { title: 'bytes', ratio: 1.25, margin: 10_000 },
  datagrams: { title: 'datagrams', ratio: 1.25, margin: 100 },
  warnings: { title: 'warnings', ratio: 1.25, margin: 0 },
};

export type Column = keyof typeof COLUMNS;
export type Figures = Readonly<Record<Column, number>>;

export const COLUMN_NAMES = Object.keys(COLUMNS) as Column[];

export function worseColumns(before: Figures, after: Figures): Column[] {
  return COLUMN_NAMES.filter(name => !(after[name] <= COLUMNS[name].ratio * before[name] + COLUMNS[name].margin));
}

/** The median of each figure, but the highest loss: a loss on any seed is a fault. */
export function typicalOf(runs: readonly Figures[]): Figures {
  const { lost, lostSilently } = worstOf(runs);
  return { ...atRank(runs, runs.length >> 1), lost, lostSilently };
}

export function worstOf(runs: readonly Figures[]): Figures {
  return atRank(runs, runs.length - 1);
}

function atRank(runs: readonly Figures[], rank: number): Figures {
  const valueOf = (name: Column): number => runs.map(run => run[name]).toSorted((a, b) => a - b)[rank]!;
  return Object.fromEntries(COLUMN_NAMES.map(name => [name, Math.round(10 * valueOf(name)) / 10])) as Figures;
}
