import { placeText } from './document.js';
import { summaryText, judgeAll } from './judgement.js';
import type { SavedRun } from './saved-run.js';
import type { Section } from './section.js';

/** Name of the markers around the generated part of the README. */
export const README_MARK = 'benchmarks';

/** The headline figures for the README. */
export function readmeSection(sections: readonly Section[], run: SavedRun): string {
  const headlines = sections.flatMap(({ name, readme }) => {
    const saved = run[name];
    if (readme === undefined || saved === undefined) return [];
    const warning = saved.isQuick ? ['**Quick run, too noisy to cite.**'] : [];
    return [...warning, ...readme(saved.result)];
  });
  if (headlines.length === 0) return 'Nothing was measured yet: `npm run bench:report`.\n';
  const places = new Set(
    sections.flatMap(({ name, readme }) =>
      readme === undefined || run[name] === undefined ? [] : `Measured on ${placeText(run[name].environment)}.`,
    ),
  );
  const link = `[Benchmarks](docs/BENCHMARKS.md) has the method and all figures: ${summaryText(
    judgeAll(
      sections.filter(({ isLong }) => !isLong),
      run,
    ),
  )}`;
  return `${[...headlines, ...places, link].join('\n\n')}\n`;
}
