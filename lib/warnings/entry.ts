import type { WarningCode } from '../shared/index.js';

/** The texts are Markdown without links, because `doctor` prints them too. */
export interface WarningEntry {
  readonly cause: string;
  readonly remedy: string;
  /** A page with more detail, relative to docs/reference. */
  readonly see?: string;
}

export type Entries<Area extends string> = Readonly<
  Record<Extract<WarningCode, `GWYH_${Area}_${string}`>, WarningEntry>
>;
