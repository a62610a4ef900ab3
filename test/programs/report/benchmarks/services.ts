import { SILENCE_SECONDS } from '../../bench/members/members.js';
import type { ServicesResult } from '../../bench/services/result.js';
import { serviceCells, SERVICES_HEAD, SERVICES_LOAD } from '../../bench/services/services-table.js';
import { mergeRows } from '../saved-runs.js';
import { distinct, markdownTable } from '../text.js';
import { mostRuns, type Section } from './section.js';

/** The benchmark prints these for whoever tunes the library. They do not help to choose a transport. */
const UNPUBLISHED = new Set(['Packets', 'Full GCs/min', 'Warnings']);

const published = (cells: readonly string[]) => cells.filter((_, column) => !UNPUBLISHED.has(SERVICES_HEAD[column]!));

export const services: Section<ServicesResult> = {
  name: 'services',
  title: 'Events between services',
  countRuns: results => mostRuns(results.flatMap(({ rows }) => rows)),
  body(results) {
    const all = (field: 'natsVersion' | 'seconds' | 'warmUpSeconds') =>
      distinct(results.flatMap(result => result[field] ?? [])).join(' or ');
    return [
      `${SERVICES_LOAD}
With plain handlers, both replicas of that service handle each event. In a queue group, one does. Large objects are
lists of small records, and their size is that of their JSON.`,
      `Each replica is a Nest process. All share a network namespace, on a non-loopback address with an MTU of 1,500 and no
delay. NATS is Nest's NATS transport with nats-server ${all('natsVersion')}, and is not encrypted. The transports ${results[0]?.isConcurrent ? 'run at the same time in two namespaces' : 'take turns'}, with
new processes and the same Poisson arrivals. Each measurement lasts ${all('seconds')} s and follows ${all('warmUpSeconds')} s of warm-up.
If a transport is more than a second behind at the end, its CPU and traffic count until it has caught up.`,
      `- **CPU** and **bytes** are per emitted event, for all processes and the broker. Traffic includes headers.
- **Latency** is the time from \`emit()\` to a handler in another process.
- **At first** is a period of the same length at the start of the load.
- **Lost** counts the handler calls that are missing when no event has arrived for ${SILENCE_SECONDS} s. It is the total of all runs.
- **gwyh / NATS** is the ratio within each run.`,
      markdownTable(
        published(SERVICES_HEAD),
        mergeRows(results.flatMap(({ rows }) => rows))
          .flatMap(serviceCells)
          .map(published),
      ),
      `At five times the rate, the two transports together use more than one of the two cores, so their p99 includes waiting for a core.`,
    ];
  },
};
