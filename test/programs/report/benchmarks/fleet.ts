import { FLEET_COLUMNS, fleetCells, type FleetResult, TURN_SECONDS } from '../../bench/fleet/result.js';
import { markdownTable } from '../text.js';
import type { Section } from './section.js';

export const fleet: Section<FleetResult> = {
  name: 'fleet',
  title: 'Every replica emits',
  countRuns: results => results[0]!.rows[0]!.runs.length,
  body: results => [
    `Each replica is a Nest process with the README's example of the transport, and emits at random times. The rate is that of all replicas together.
Up to 17 replicas acknowledge each event. Among more, gwyh [fans events out](../how-it-works.md#direct-events-and-gossip) without that.`,
    `After a warm-up of ${results[0]!.warmUpSeconds} s, the transports take turns of ${TURN_SECONDS} s. CPU is that of all processes, including the broker,
heartbeats and the compiler's threads. Latency runs from \`emit()\` to each handler. It grows with the replicas, because they share the cores.
The other build is the previous release, which floods each event.`,
    markdownTable(FLEET_COLUMNS, fleetCells(results.flatMap(({ rows }) => rows))),
  ],
};
