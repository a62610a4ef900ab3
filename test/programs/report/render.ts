import { headline } from './benchmarks/headline.js';
import { benchmarksPage } from './benchmarks/page.js';
import { maintainersPage } from './maintainers-page.js';
import { withMarkedSection } from './marked-section.js';
import type { SavedRuns } from './saved-runs.js';
import { simulationPage } from './simulation/page.js';

/** The generated files by path. */
export function render(saved: SavedRuns, readme: string): Record<string, string> {
  return {
    'docs/performance/benchmarks.md': benchmarksPage(saved),
    'docs/performance/simulation.md': simulationPage(saved),
    'docs/internals/figures.md': maintainersPage(saved),
    'README.md': withMarkedSection(readme, 'benchmarks', headline(saved)),
  };
}
