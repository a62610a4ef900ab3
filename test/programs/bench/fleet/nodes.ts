/** One process with many nodes. Those that listen also have a cache, and invalidate a key with each event. */
import { GwyhCache } from '../../../../lib/cache/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { pause, until } from '../processes.js';
import type { NodesSetup } from './replicas.js';
import { FLEET_KEYS, Traffic } from './traffic.js';

const START_INTERVAL_MS = 400;

const { host, seedPort, firstPort, count, clusterSize, listens } = JSON.parse(process.argv[2]!) as NodesSetup;
const logger = { log() {}, warn() {}, error() {} };
const traffic = new Traffic();
const nodes: GwyhNode[] = [];
const emitters: ((sentAtUs: number) => void)[] = [];

function listen(node: GwyhNode): void {
  const cache = new GwyhCache(node);
  const channel = node.channel('events', { onMissed: () => traffic.recordMissed() });
  channel.onBroadcast(payload => traffic.recordArrival(Number(Buffer.from(payload).toString())));
  emitters.push(sentAtUs => {
    void cache.invalidate(`product:${sentAtUs}`);
    void channel.broadcast(Buffer.from(String(sentAtUs)));
  });
}

for (let port = firstPort; port < firstPort + count; port++) {
  const service = listens ? 'shop' : 'other';
  const node = new GwyhNode({
    bind: `${host}:${port}`,
    peers: [`${host}:${seedPort}`],
    keys: FLEET_KEYS,
    service,
    logger,
  });
  node.on('down', ({ id }) => traffic.downs.push(id));
  if (listens) listen(node);
  nodes.push(node);
  await node.start();
  await pause(START_INTERVAL_MS);
}
await until(() => nodes.every(node => node.members().length === clusterSize - 1), 120_000, 'the other nodes');
let turn = 0;
traffic.serve(
  nodes.map(({ id }) => id),
  sentAtUs => emitters[turn++ % count]!(sentAtUs),
);
