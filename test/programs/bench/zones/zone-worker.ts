/** Runs the nodes of one zone. Arguments: the zone's number, its address, the seed's address and the zones' sizes. */
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { pause, serveQuestions } from '../processes.js';
import { KEYS, type Load, scheduleOf, SILENT } from './loads.js';

const FIRST_PORT = 7_000;

const [zone, address, seed, ...rest] = process.argv.slice(2);
const sizes = rest.map(Number);
const total = sizes.reduce((a, b) => a + b);
const first = sizes.slice(0, Number(zone)).reduce((a, b) => a + b, 0);
const options = { strategy: 'hub-and-spoke', keys: KEYS, logger: SILENT, peers: [`${seed}:${FIRST_PORT}`] } as const;
const nodes = Array.from(
  { length: sizes[Number(zone)]! },
  (_, i) => new GwyhNode({ ...options, zone: `zone-${zone}`, bind: `${address}:${FIRST_PORT + i}` }),
);
let deliveries = 0;
for (const node of nodes) {
  node.onBroadcast(() => void deliveries++);
  await node.start();
}

/** Emits this zone's part of a load, if given. Answers with the deliveries so far. */
serveQuestions<{ load?: Load }>(null, async ({ load }) => {
  const begunAt = performance.now();
  for (const { atMs, node } of load === undefined ? [] : scheduleOf(load, total)) {
    const origin = nodes[node - first];
    if (origin === undefined) continue;
    if (begunAt + atMs > performance.now()) await pause(begunAt + atMs - performance.now());
    void origin.broadcast(Buffer.alloc(load!.bytes));
  }
  return deliveries;
});
