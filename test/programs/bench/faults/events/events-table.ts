import { numberText, spreadText, sumText } from '../../../report/text.js';
import { TRANSPORT_TITLES, TRANSPORTS } from '../../members/setup.js';
import { eventFiguresOf, type EventRowResult, slowdownsOf } from './result.js';
import { BASELINE_SECONDS, EVENT_BYTES, EVENTS_PER_SECOND, ROLES, WARM_UP_SECONDS } from './rows.js';

export const EVENT_FAULTS_HEAD = [
  'Fault',
  'Transport',
  'p99 before, ms',
  'p99 with the fault, ms',
  'Ratio',
  'Lost',
  'Longest emit(), ms',
];

export function eventFaultsMethod(rows: readonly EventRowResult[], natsVersion: string): string {
  return [
    `One process emits ${EVENTS_PER_SECOND} events of ${numberText(EVENT_BYTES)} bytes a second to ${ROLES.length - 1} listeners, with Poisson arrivals. NATS is nats-server ${natsVersion}.`,
    'Each `emit()` is awaited by a caller of its own, as in an HTTP route.',
    `After ${WARM_UP_SECONDS} s of warm-up, the load runs for ${BASELINE_SECONDS} s without a fault, and then for ${rows[0]!.seconds} s with a fault in one listener.`,
    "That listener has `concurrency: 1` on gwyh. Nest's NATS transport has no such limit, so its slow handlers overlap.",
    'Latency and losses are those of the healthy listeners. Losses are totals, and the longest `emit()` is that of all runs.',
  ].join('\n');
}

export function eventFaultCells(row: EventRowResult): string[][] {
  return TRANSPORTS.map((transport, i) => [
    i === 0 ? row.title : '',
    TRANSPORT_TITLES[transport],
    spreadText(eventFiguresOf(row, transport, 'baselineP99Ms')),
    spreadText(eventFiguresOf(row, transport, 'p99Ms')),
    spreadText(slowdownsOf(row, transport)),
    sumText(eventFiguresOf(row, transport, 'lost')),
    numberText(Math.max(...eventFiguresOf(row, transport, 'longestEmitMs'))),
  ]);
}
