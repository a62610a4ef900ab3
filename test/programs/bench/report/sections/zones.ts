import { markdownTable, numberText } from '../../../../support/report/texts.js';
import { LOADS } from '../../zones/loads.js';
import { LOCAL_MS } from '../../zones/simulated-site.js';
import { REGION_MS, SIZES, ZONE_MS, zones, ZONES_HEAD, type ZonesResult, zonesRows } from '../../zones/zones.js';
import type { Section } from '../section.js';

export const zonesSection: Section<ZonesResult> = {
  name: 'zones',
  title: 'Traffic between zones',
  bench: zones,
  targets: [],
  body: result => [
    `${SIZES.length} zones of ${SIZES[0]} nodes on a **simulated** network without loss or a bandwidth limit. The one-way delay is ${LOCAL_MS} ms within a
zone, and ${ZONE_MS} ms (availability zones) or ${REGION_MS} ms (regions) between zones. Events have ${LOADS.quiet.bytes} bytes.`,
    `*Copies* is how often an event enters each other zone: the UDP payload between zones, less idle traffic, divided by what the
same load sends to a single listener. Each node emits an event every ${LOADS.quiet.intervalMs / 1_000} s (quiet) or ${1_000 / LOADS.busy.intervalMs} a second (busy), or one node emits
${numberText(LOADS.burst.events)} at once (burst). Latency is in ms from emit to delivery, over 2 quiet and 40 busy events from each node.`,
    markdownTable(ZONES_HEAD, zonesRows(result)),
    '`npm run bench -- crossings` compares the simulated bytes with the counters of real links between three network namespaces.',
  ],
};
