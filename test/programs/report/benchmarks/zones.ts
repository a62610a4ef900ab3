import { LOADS } from '../../bench/zones/loads.js';
import { LOCAL_MS } from '../../bench/zones/simulated-site.js';
import { REGION_MS, SIZES, ZONE_MS, type ZonesResult } from '../../bench/zones/zones.js';
import { numberText, spreadTable } from '../text.js';
import type { Section } from './section.js';

export const zones: Section<ZonesResult> = {
  name: 'zones',
  title: 'Zones',
  body: runs => [
    `${SIZES.length} zones of ${SIZES[0]} nodes exchange events of ${LOADS.quiet.bytes} bytes on a **simulated** network without loss or a bandwidth limit.
The one-way delay is ${LOCAL_MS} ms within a zone. Between zones it is ${ZONE_MS} ms (availability zones) or ${REGION_MS} ms (regions).
The seed is fixed, so every run gives the same figures.`,
    `**Copies** is how often an event enters each other zone: the UDP payload between zones, less idle traffic, divided by what
the same load sends to a single listener. Each node emits an event every ${LOADS.quiet.intervalMs / 1_000} s (quiet) or ${1_000 / LOADS.busy.intervalMs} a second (busy), or one
node emits ${numberText(LOADS.burst.events)} at once (burst). Latency is the time from emit to delivery, over 2 quiet and 40 busy events from each node.`,
    spreadTable(
      runs.flatMap(run => run.strategies),
      {
        labels: { Strategy: ({ strategy }) => `\`${strategy}\`` },
        figures: {
          'Copies, quiet': ({ copies }) => copies.quiet,
          'Copies, busy': ({ copies }) => copies.busy,
          'Copies, burst': ({ copies }) => copies.burst,
          'Zones p50, ms': ({ zonesMs }) => zonesMs.p50,
          'Zones p99, ms': ({ zonesMs }) => zonesMs.p99,
          'Regions p50, ms': ({ regionsMs }) => regionsMs.p50,
          'Regions p99, ms': ({ regionsMs }) => regionsMs.p99,
        },
      },
    ),
  ],
};
