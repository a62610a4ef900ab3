import type { BareResult } from '../../bench/bare/bare.js';
import { EVENT_BYTES } from '../../bench/bare/event-bytes.js';
import { pathText } from '../../bench/hosts.js';
import { BURST_EVENTS, IDLE_SECONDS, JIT_SECONDS, WARM_UP_SECONDS } from '../../bench/transports/rounds.js';
import type { TransportFigures, TransportsResult } from '../../bench/transports/transports.js';
import { distinct, numberText, spreadTable } from '../text.js';
import type { Section } from './section.js';

/** One transport in one run. */
export interface EventSample extends Partial<TransportFigures> {
  readonly transport: string;
  readonly listeners: number;
  readonly coldPerSecond?: number;
}

function eventSamples(results: readonly { listeners: number; transports: object }[]): EventSample[] {
  return results.flatMap(({ listeners, transports }) =>
    Object.entries(transports).map(([transport, figures]) => ({ ...figures, transport, listeners })),
  );
}

/** What the rows are whose names do not say it. */
const LEGEND: Record<string, string> = {
  dgram: 'gwyh with `offload: false`. It uses `node:dgram`, as on systems other than Linux.',
  sealed: 'the events packed into encrypted 1,200-byte datagrams on `node:dgram`, without gossip or retransmission.',
};

function tables(samples: readonly EventSample[]): string[] {
  const labels = {
    Listeners: (sample: EventSample) => sample.listeners,
    Transport: (sample: EventSample) => sample.transport,
  };
  const legend = distinct(samples.map(({ transport }) => transport)).filter(name => name in LEGEND);
  return [
    ...(legend.length > 0 ? [legend.map(name => `- \`${name}\` is ${LEGEND[name]}`).join('\n')] : []),
    spreadTable(samples, {
      labels,
      figures: {
        'Events/s': sample => sample.receivedPerSecond,
        'Events/s, cold': sample => sample.coldPerSecond,
        'CPU per event, µs': sample => sample.cpuSecondsPerMillion,
        'Listener memory, MiB': sample => sample.residentMib?.listener,
      },
      totals: { Lost: sample => sample.lost, Duplicates: sample => sample.duplicates, Runs: () => 1 },
    }),
    spreadTable(samples, {
      labels,
      // A latency of 0 stands for one that was not measured.
      figures: {
        'Unloaded p50, ms': sample => sample.latencyMs?.p50 || undefined,
        'Unloaded p99, ms': sample => sample.latencyMs?.p99 || undefined,
        'Half load p50, ms': sample => sample.halfLoadLatencyMs?.p50 || undefined,
        'Half load p99, ms': sample => sample.halfLoadLatencyMs?.p99 || undefined,
        "p99 at half of NATS's rate, ms": sample =>
          (sample.transport === 'nats' ? sample.halfLoadLatencyMs : sample.natsLoadLatencyMs)?.p99,
        'Burst, ms': sample => sample.burstMs,
      },
    }),
  ];
}

export const events: Section<TransportsResult> = {
  name: 'transports',
  title: 'Events',
  body(runs) {
    const { path, rounds, flatOutSeconds, versions } = runs[0]!;
    const samples = eventSamples(runs.flatMap(({ byListeners }) => byListeners));
    const hasCold = samples.some(({ coldPerSecond }) => coldPerSecond !== undefined);
    return [
      `One Nest application emits small objects with a cache key, and every listener handles each of them. The emitter, the
listeners and the broker are separate processes, ${pathText(path)}.
All use their default options: gwyh encrypts, and NATS does not.
Versions: ${distinct(Object.values(versions)).join('; ')}.`,
      `Each transport warms up for ${JIT_SECONDS} s per listener, and for ${WARM_UP_SECONDS} s before each round, because a new or idle process is
several times slower. The transports then take turns. A run gives the median of ${rounds} rounds of about ${flatOutSeconds} s.`,
      `- **Events/s** is the rate at the slowest listener while the emitter sends at full speed.${hasCold ? ' **Cold** is the rate in the first second after the start, without warm-up.' : ''}
- **CPU** is the total of all processes, including the broker.
- **Lost** and **duplicates** are totals over all runs and listeners.
- **Latency** is the time from \`emit()\` to the handler. Half load is half of that transport's own full rate.
- **Burst** is the time until every listener has ${numberText(BURST_EVENTS)} events that were sent after ${IDLE_SECONDS} s of silence.`,
      ...tables(samples),
      '[Without Nest](../internals/figures.md#without-nest) compares the libraries alone, and gwyh without offload.',
    ];
  },
};

export const bareEvents: Section<BareResult> = {
  name: 'bare',
  title: 'Without Nest',
  body: runs => [
    `\`GwyhNode\` and unencrypted nats.js carry events of ${EVENT_BYTES} bytes, with no Nest on either side. They are separate processes,
${pathText(runs[0]!.path)}. The method is that of the [benchmark of events with Nest](../performance/benchmarks.md#events).`,
    ...tables(eventSamples(runs)),
  ],
};
