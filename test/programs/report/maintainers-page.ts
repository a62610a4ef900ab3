import { bareEvents } from './benchmarks/events.js';
import { benchmarkSections } from './benchmarks/page.js';
import { patterns } from './benchmarks/patterns.js';
import type { SavedRuns } from './saved-runs.js';
import { enginesSection } from './simulation/page.js';
import { paragraphs } from './text.js';

const INTRODUCTION = `# Figures for maintainers

These figures each describe one mechanism. [Benchmarks](../performance/benchmarks.md) and
[Simulation](../performance/simulation.md) have those for users.`;

export function maintainersPage(saved: SavedRuns): string {
  return paragraphs([INTRODUCTION, ...benchmarkSections(saved, [bareEvents, patterns]), ...enginesSection(saved)]);
}
