import { provenance, RESULTS, type SavedRuns } from '../saved-runs.js';
import { paragraphs } from '../text.js';
import { bottleneck } from './bottleneck.js';
import { bareEvents, events } from './events.js';
import { eventFaults, requestFaults } from './faults.js';
import { invalidation } from './invalidation.js';
import { keys } from './keys.js';
import { patterns } from './patterns.js';
import { requests } from './requests.js';
import type { Section } from './section.js';
import { services } from './services.js';
import { shop } from './shop.js';
import { websockets } from './websockets.js';
import { zones } from './zones.js';

const SECTIONS: readonly Section<unknown>[] = [
  shop,
  invalidation,
  services,
  events,
  patterns,
  keys,
  bareEvents,
  eventFaults,
  requests,
  requestFaults,
  websockets,
  zones,
  bottleneck,
];

const INTRODUCTION = `# Benchmarks

All processes of a benchmark share one machine and its cores, so compare figures only within a table. A cell such as
"12 (9 to 30)" gives the median and the range over the runs. [Simulation](simulation.md) covers large clusters across regions.`;

const REPRODUCING = `## Running the benchmarks

The benchmarks run in a checkout of the repository. Most need Linux and root, to create network namespaces, and these
Debian packages: \`iproute2\`, \`nftables\`, \`iperf3\`, \`postgresql\`, \`redis-server\` and \`nats-server\`.

This page is generated from saved runs. To replace those of one benchmark:

\`\`\`sh
for run in 1 2 3 4 5; do npm run --silent bench -- bare --json; done > ${RESULTS}/bare.jsonl
npm run report
\`\`\`

\`shop\`, \`invalidation\`, \`services\` and \`faults\` repeat themselves, so one call with \`--runs 5\` replaces the loop. \`patterns\` and \`keys\` always do five runs.
\`shop\` gets a table for each version of Node.js in its file.`;

export function benchmarksPage(saved: SavedRuns): string {
  const sections = SECTIONS.flatMap(({ name, title, shows, countRuns, body }) => {
    const runs = saved.read(name).filter(run => shows?.(run) ?? true);
    if (runs.length === 0) return [];
    const total = countRuns?.(runs) ?? runs.length;
    const count = total === 1 ? 'One run' : `${total} runs`;
    return [`## ${title}`, ...body(runs), `${count} of \`npm run bench -- ${name}\`. ${provenance(runs)}`];
  });
  return paragraphs([INTRODUCTION, ...sections, REPRODUCING]);
}
