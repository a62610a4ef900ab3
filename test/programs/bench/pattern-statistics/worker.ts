/** A client and a server in one process, on loopback sockets. With the argument `off`, the statistics do nothing. */
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy, GwyhNode, GwyhServer } from '../../../../lib/index.js';
import { CallStatistics } from '../../../../lib/runtime/requests/call-statistics.js';
import { Meter } from '../../../../lib/runtime/statistics/meter.js';
import { Meters } from '../../../../lib/runtime/statistics/meters.js';
import { serveQuestions } from '../processes.js';

export interface Load {
  readonly kind: 'events' | 'requests';
  readonly ms: number;
}

const BATCH = 100;
const DATA = { key: 'x'.repeat(80) };

if (process.argv[2] === 'off') {
  const unread = new Meters(performance).emitted('');
  Object.assign(Meter.prototype, { sample() {}, countRequest() {} });
  Object.assign(Meters.prototype, { emitted: () => unread });
  Object.assign(CallStatistics.prototype, { moved() {}, replied() {}, ended() {} });
}

const logger = { log() {}, warn: console.error, error: console.error };
const replica = new GwyhNode({ bind: '127.0.0.1:0', peers: [], logger });
const server = new GwyhServer(replica, { requests: true, logger });
let handled = 0;
server.addHandler('event', async () => void handled++, true);
server.addHandler('request', async (data: unknown) => (handled++, data));
await new Promise(resolve => server.listen(resolve));
const caller = new GwyhNode({ bind: '127.0.0.1:0', peers: replica.toJSON().address, logger });
await caller.ready();
const client = new GwyhClientProxy(caller, { requests: true, logger });
await client.connect();

const turn = (): Promise<void> => new Promise(resolve => setImmediate(resolve));

/** Resolves with the messages handled per second. */
serveQuestions<Load>('ready', async ({ kind, ms }) => {
  const start = performance.now();
  let sent = (handled = 0);
  for (; performance.now() - start < ms; sent += BATCH) {
    if (kind === 'events') {
      for (let i = 1; i < BATCH; i++) client.emit('event', DATA);
      await lastValueFrom(client.emit('event', DATA));
      await turn();
    } else await Promise.all(Array.from({ length: BATCH }, () => lastValueFrom(client.send('request', DATA))));
  }
  // oxlint-disable-next-line no-unmodified-loop-condition -- the handlers change it
  while (handled < sent) await turn();
  return (1_000 * sent) / (performance.now() - start);
});
