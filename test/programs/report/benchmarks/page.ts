import { provenance, type SavedRun, type SavedRuns } from '../saved-runs.js';
import { distinct, paragraphs } from '../text.js';
import { requestFaults } from './faults.js';
import { fleet } from './fleet.js';
import { fullSpeed, fullSpeedWithoutNest } from './full-speed.js';
import { hits, invalidation } from './invalidation.js';
import { overload } from './overload.js';
import { scale } from './scale.js';
import type { Section } from './section.js';
import { shop } from './shop.js';
import { store } from './store.js';
import { throttler } from './throttler.js';

const SECTIONS: readonly Section<unknown>[] = [
  shop,
  fleet,
  fullSpeed,
  fullSpeedWithoutNest,
  scale,
  invalidation,
  hits,
  store,
  throttler,
  requestFaults,
  overload,
];

const INTRODUCTION = `# Benchmarks

All processes of a benchmark share one machine and its cores, so compare figures only within a table. A cell such as
"12 (9 to 30)" gives the median and the range over the runs. Ratios are taken within each run.
To repeat a benchmark, run its command in a clone of the repository. Most need Linux and root.`;

export function benchmarksPage(saved: SavedRuns): string {
  return paragraphs([INTRODUCTION, ...benchmarkSections(saved)]);
}

function benchmarkSections(saved: SavedRuns): string[] {
  return SECTIONS.flatMap(({ name, options, title, shows, countRuns, body }) => {
    const runs = saved.read(name).filter(run => shows?.(run) ?? true);
    if (runs.length === 0) return [];
    checkOneRelease(title, runs);
    const total = countRuns?.(runs) ?? runs.length;
    const count = total === 1 ? 'One run' : `${total} runs`;
    const command = options === undefined ? name : `${name} ${options}`;
    return [`## ${title}`, ...body(runs), `${count} of \`npm run bench -- ${command}\`. ${provenance(runs)}`];
  });
}

function checkOneRelease(title: string, runs: readonly SavedRun[]): void {
  const releases = distinct(runs.map(({ environment }) => environment.library));
  if (releases.length === 1) return;
  throw new Error(`The section "${title}" would mix ${releases.join(' and ')}. Delete the older runs, or repeat them.`);
}
