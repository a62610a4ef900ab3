/** A process with a store. The first one fills it, and the second copies it. */
import { randomBytes } from 'node:crypto';
import { GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { pause, serveQuestions } from '../processes.js';
import type { ReplicaStatus } from './result.js';

export interface ReplicaSetup {
  readonly keys: number;
  readonly valueBytes: number;
  /** That of the first replica, for the second. */
  readonly port?: number;
}

const { keys, valueBytes, port } = JSON.parse(process.argv[2]!) as ReplicaSetup;
const node = new GwyhNode({
  service: 'shop',
  keys: [`hex:${'0123456789abcdef'.repeat(4)}`],
  bind: '127.0.0.1:0',
  peers: port === undefined ? [] : [`127.0.0.1:${port}`],
  logger: { log() {}, warn: console.error, error: console.error },
});
const store = new GwyhKeyvStore(node, { maxBytes: '256MiB' });

let longestTurnMs = 0;
let tickedAt = performance.now();
function watchTurns(): void {
  tickedAt = performance.now();
  setInterval(() => {
    longestTurnMs = Math.max(longestTurnMs, performance.now() - tickedAt);
    tickedAt = performance.now();
  }, 1);
}

await node.start();
if (port === undefined) {
  for (let i = 0; i < keys; i++) {
    await store.set(`session:${i}`, { text: randomBytes(valueBytes / 2).toString('hex') });
    if (i % 100 === 0) await pause(0);
  }
  // The rows must not count as recent.
  await pause(6_000);
}
watchTurns();
const startedAt = performance.now();
await store.has('ready');
const readyMs = performance.now() - startedAt;

serveQuestions(node.address.port, async (): Promise<ReplicaStatus> => {
  const status = { longestTurnMs, readyMs, keysHeld: 0 };
  for (let i = 0; i < keys; i++) status.keysHeld += Number(await store.has(`session:${i}`));
  return status;
});
