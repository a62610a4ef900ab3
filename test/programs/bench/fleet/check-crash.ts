/** `test:system -- fleet`: 200 nodes with caches on real sockets. All emit, and a quarter crash. */
import assert from 'node:assert/strict';
import { pause, runWithChildren } from '../processes.js';
import { withSharedHost } from '../shared-host.js';
import { type Outcome, passWindow, Replicas, SEED_PORT, startNodes } from './replicas.js';

const PROCESSES = 4;
const NODES_EACH = 50;
const PROMISED_MS = 15_000;

async function checkDelivery(
  title: string,
  replicas: Replicas,
  eventsPerSecond: number,
  seconds: number,
): Promise<Outcome> {
  await replicas.emit(eventsPerSecond);
  const window = await passWindow(seconds);
  await replicas.emit(0);
  await pause(PROMISED_MS);
  const outcome = await replicas.outcomeOf(window);
  const { sent, lost, missed, p50Ms } = outcome;
  process.stdout.write(`${title}: ${sent} events, ${lost} deliveries lost, median ${p50Ms.toFixed(0)} ms\n`);
  assert.ok(sent > 0);
  assert.deepEqual({ lost, missed }, { lost: 0, missed: 0 });
  return outcome;
}

await runWithChildren(() =>
  withSharedHost(async host => {
    const clusterSize = PROCESSES * NODES_EACH;
    const processes = await Promise.all(
      Array.from({ length: PROCESSES }, (_, i) =>
        startNodes(host, { firstPort: SEED_PORT + i * NODES_EACH, count: NODES_EACH, clusterSize, listens: true }),
      ),
    );
    const workers = processes.map(([worker]) => worker);
    await pause(5_000);
    const whole = await checkDelivery(`${clusterSize} nodes`, new Replicas(workers, clusterSize), 5, 45);
    assert.deepEqual(whole.downs, []);

    const [victim, crashedIds] = processes.at(-1)!;
    await victim.end();
    const survivors = new Replicas(workers.slice(0, -1), clusterSize - NODES_EACH);
    const { downs } = await checkDelivery(`While ${NODES_EACH} crash`, survivors, 2, 20);
    assert.deepEqual(new Set(downs), new Set(crashedIds), 'Exactly the crashed nodes must be reported down.');
    await survivors.end();
    return 0;
  }),
);
