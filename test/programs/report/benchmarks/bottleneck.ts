import { type Case, SHALLOW_BUFFER_MS } from '../../netns/bench/command-line.js';
import type { BenchResult } from '../../netns/bench/result.js';
import { numberText, spreadTable } from '../text.js';
import type { Section } from './section.js';

function titleOf(name: Case, { tcp, loss, delayMs }: BenchResult['options']): string {
  return {
    alone: 'alone',
    two: 'two gwyh flows, together',
    tcp: `beside one TCP flow (${tcp})`,
    shallow: `beside one TCP flow (${tcp}), with a buffer of only ${SHALLOW_BUFFER_MS} ms`,
    relay: `${delayMs} ms of delay`,
    loss: `${delayMs} ms of delay, ${numberText(100 * loss)} % loss`,
  }[name];
}

export const bottleneck: Section<BenchResult> = {
  name: 'bottleneck',
  title: 'Sharing a link with TCP',
  body(results) {
    const { bufferMs, messageBytes } = results[0]!.options;
    const samples = results.flatMap(({ options, rates }) =>
      rates.flatMap(({ rateMbits, cases }) =>
        Object.entries(cases).flatMap(([name, { runs }]) =>
          runs.map(({ flows, tcpMbits, passage }) => ({
            rateMbits,
            title: titleOf(name as Case, options),
            window: `${options.warmUpMs / 1_000} to ${(options.warmUpMs + options.runMs) / 1_000} s`,
            mbits: flows.reduce((sum, flow) => sum + flow.goodputMbits, 0),
            tcpMbits,
            queueMs: passage.queueMs?.p50,
          })),
        ),
      ),
    );
    return [
      `A node sends messages of ${numberText(messageBytes / 1_024)} KiB to another as fast as it can. A router between their network namespaces limits
the rate and has a drop-tail buffer of ${bufferMs} ms. The TCP flow is iperf3. Rates count payload during the given window
after the start, and **share** is gwyh's part of the payload of both flows. Each repetition starts new processes and
counts as one sample.`,
      spreadTable(
        samples.toSorted((a, b) => a.rateMbits - b.rateMbits),
        {
          labels: {
            'Link, Mbit/s': sample => sample.rateMbits,
            Case: sample => sample.title,
            Window: sample => sample.window,
          },
          figures: {
            'gwyh, Mbit/s': sample => sample.mbits,
            'TCP, Mbit/s': sample => sample.tcpMbits,
            'Share, %': ({ mbits, tcpMbits }) =>
              tcpMbits === undefined ? undefined : (100 * mbits) / (mbits + tcpMbits),
            'Queueing p50, ms': sample => sample.queueMs,
          },
          totals: { Samples: () => 1 },
        },
      ),
    ];
  },
};
