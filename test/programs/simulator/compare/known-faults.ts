import type { Column } from './figures.js';

/** By row, the columns that may miss the saved figures without failing CI. Delete a line when its fault is fixed. */
export const KNOWN_FAULTS: Readonly<Record<string, readonly Column[]>> = {};
