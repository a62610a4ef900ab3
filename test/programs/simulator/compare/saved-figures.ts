import { readFileSync, writeFileSync } from 'node:fs';
import type { Figures } from './figures.js';
import { SCENARIOS } from './scenarios/index.js';

/** From the root of the repository. One line for each row. */
export const SAVED_FIGURES = 'test/programs/simulator/compare/saved-figures.jsonl';

export function readSavedFigures(): Map<string, Figures> {
  const lines = readFileSync(SAVED_FIGURES, 'utf8').split('\n').filter(Boolean);
  return new Map(lines.map(line => JSON.parse(line)).map(({ name, ...figures }) => [name, figures]));
}

export function saveFigures(row: string, figures: Figures): void {
  const saved = readSavedFigures().set(row, figures);
  const names = SCENARIOS.map(({ name }) => name).filter(name => saved.has(name));
  writeFileSync(SAVED_FIGURES, names.map(name => `${JSON.stringify({ name, ...saved.get(name) })}\n`).join(''));
}
