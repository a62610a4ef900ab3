import { pathText } from '../../bench/hosts.js';
import { WARM_UP_SECONDS, type WebSocketsResult } from '../../bench/websockets/websockets.js';
import { spreadTable } from '../text.js';
import type { Section } from './section.js';

export const websockets: Section<WebSocketsResult> = {
  name: 'websockets',
  title: 'WebSockets',
  body(results) {
    const { path, redisVersion, runs } = results[0]!;
    const samples = results.flatMap(({ perServer, runs }) =>
      Object.entries(runs).flatMap(([age, ofAge]) =>
        ofAge.flatMap(run =>
          Object.entries(run).map(([adapter, arrivals]) => ({ ...arrivals, adapter, age, perServer })),
        ),
      ),
    );
    return [
      `Three socket.io servers and their clients are separate processes, ${pathText(path)}.
One server broadcasts messages with 100 bytes of text: as fast as it can for the throughput, and one every 2 ms for the
latency to the other servers' clients. \`redis\` is \`@socket.io/redis-adapter\` with Redis ${redisVersion}, without TLS.`,
      `The adapters take turns. Each of the ${runs.fresh.length} **fresh** samples has new processes, which warm up for ${WARM_UP_SECONDS.fresh} s. The ${runs.settled.length} **settled** ones
follow ${WARM_UP_SECONDS.settled} s more of warm-up for each adapter. The median and range are those of the samples. \`--clients\` sets the number of
clients per server.`,
      spreadTable(
        samples.toSorted((a, b) => a.perServer - b.perServer),
        {
          labels: {
            'Clients per server': sample => sample.perServer,
            Processes: sample => sample.age,
            Adapter: sample => sample.adapter,
          },
          figures: {
            'Broadcasts/s': sample => sample.perSecond,
            'p50, ms': sample => sample.p50Ms,
            'p99, ms': sample => sample.p99Ms,
          },
        },
      ),
    ];
  },
};
