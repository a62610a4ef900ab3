/** The socket.io clients of the benchmark. */
import { io } from 'socket.io-client';
import { nowUs } from '../clock.js';
import { serveQuestions, until } from '../processes.js';
import { percentile } from '../statistics.js';

export interface Arrivals {
  /** Broadcasts per second, from the first emit until every client has the last. */
  readonly perSecond: number;
  /** From the emit to the clients of the other servers. */
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The first URL is the emitter's. */
const { urls, perServer } = JSON.parse(process.argv[2]!) as { urls: string[]; perServer: number };
let round = newRound();

function newRound() {
  return { received: 0, firstSentUs: Infinity, lastReceivedUs: 0, latenciesMs: [] as number[] };
}

function connect(url: string): Promise<void> {
  const socket = io(url, { transports: ['websocket'], forceNew: true, reconnection: false });
  socket.on('news', ({ sentUs }: { sentUs: number }) => {
    round.received++;
    round.firstSentUs = Math.min(round.firstSentUs, sentUs);
    round.lastReceivedUs = nowUs();
    if (url !== urls[0]) round.latenciesMs.push((round.lastReceivedUs - sentUs) / 1_000);
  });
  return new Promise((resolve, reject) => socket.once('connect', resolve).once('connect_error', reject));
}

await Promise.all(urls.flatMap(url => Array.from({ length: perServer }, () => connect(url))));

serveQuestions<{ count: number }>(true, async ({ count }): Promise<Arrivals> => {
  await until(() => round.received === count * urls.length * perServer, 60_000, 'every message at every client');
  const { firstSentUs, lastReceivedUs, latenciesMs } = round;
  round = newRound();
  return {
    perSecond: (1e6 * count) / (lastReceivedUs - firstSentUs),
    p50Ms: percentile(latenciesMs, 0.5),
    p99Ms: percentile(latenciesMs, 0.99),
  };
});
