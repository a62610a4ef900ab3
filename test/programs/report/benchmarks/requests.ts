import type { Rounds } from '../../bench/requests/rounds.js';
import { medians } from '../../bench/statistics.js';
import { spreadTable } from '../text.js';
import type { Section } from './section.js';

export const requests: Section<Rounds> = {
  name: 'requests',
  title: 'Requests',
  body(runs) {
    const { natsVersion, inFlight, rounds } = runs[0]!;
    return [
      `One Nest client and one Nest server, in separate processes, echo an object of about 100 bytes. They run in a network
namespace on a non-loopback address with an MTU of 1,500, so gwyh sends as it does between machines. There is no network
delay. NATS adds a broker process (nats-server ${natsVersion}) and is not encrypted.`,
      `After a warm-up, the transports take turns. Each round measures the round trip with one request in flight for 1 s, and
the throughput with ${inFlight} in flight for 1.5 s. A run gives the median of ${rounds.length} rounds.`,
      spreadTable(
        runs.flatMap(run => Object.entries(medians(run.rounds))),
        {
          labels: { Transport: ([name]) => name },
          figures: {
            'Round trip p50, ms': ([, timing]) => timing.p50Ms,
            'Round trip p99, ms': ([, timing]) => timing.p99Ms,
            'Requests/s': ([, timing]) => timing.perSecond,
          },
        },
      ),
    ];
  },
};
