import type { Problem } from '../snapshot.js';
import { setChildren, setTitle } from './elements.js';
import { shorten } from './format.js';

const MARKS = { ok: 'up', warn: 'suspect', fail: 'down', unknown: 'unknown' };

export type Level = Problem['level'] | 'ok' | 'unknown';

/** The first two cells are a name and a state. */
export function drawRow(row: HTMLElement, [name, ...texts]: readonly string[], level: Level = 'ok'): HTMLElement[] {
  const cells = setChildren(row, 'td', [shorten(name, 20), ...texts]);
  setTitle(cells[0], name);
  cells[1].dataset.state = MARKS[level];
  row.dataset.level = level;
  return cells;
}

export function markSelected(row: HTMLElement, isSelected: boolean): void {
  row.tabIndex = isSelected ? 0 : -1;
  row.setAttribute('aria-current', String(isSelected));
}
