import type { OverloadResult } from '../bench/overload/result.js';
import { headline } from './benchmarks/headline.js';
import { overloadPlot, PLOT_FILE } from './benchmarks/overload-plot.js';
import { benchmarksPage } from './benchmarks/page.js';
import { withMarkedSection } from './marked-section.js';
import type { SavedRuns } from './saved-runs.js';

/** The generated files by path. */
export function render(saved: SavedRuns, readme: string): Record<string, string> {
  const overloads = saved.read<OverloadResult>('overload');
  return {
    'docs/performance/benchmarks.md': benchmarksPage(saved),
    ...(overloads.length > 0 && { [`docs/performance/${PLOT_FILE}`]: overloadPlot(overloads) }),
    'README.md': withMarkedSection(readme, 'benchmarks', headline(saved)),
  };
}
