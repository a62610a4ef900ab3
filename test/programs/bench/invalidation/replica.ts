/** A replica in a process of its own. It invalidates keys on a schedule, and notes when each key is dropped. */
import { nowUs, pauseUntil } from '../clock.js';
import type { PlannedEvent } from './schedule.js';
import { serveQuestions } from '../processes.js';
import { APPLICATIONS, type ReplicaSetup } from './applications.js';
import type { ReplicaReport } from './drops.js';
import { idOf, keyOf, valueOf } from './workload.js';

export type ReplicaCommand =
  | { readonly type: 'isConnected' }
  | { readonly type: 'fill' }
  | { readonly type: 'invalidate'; readonly startUs: number; readonly events: readonly PlannedEvent[] }
  | { readonly type: 'report' };

const setup = JSON.parse(process.argv[2]!) as ReplicaSetup;
const calledAtUs = new Float64Array(setup.maxEntries);
const droppedAtUs = new Float64Array(setup.maxEntries);
const ids = [...calledAtUs.keys()];
let warnings = 0;

/** Writes to stderr, because stdout is for the result. */
function warn(message: unknown): void {
  warnings++;
  console.error(`${setup.contender}:`, message);
}

const app = await APPLICATIONS[setup.contender](setup, { log() {}, warn, error: warn }, key => {
  droppedAtUs[idOf(key)] ||= nowUs();
});

async function cachedIds(): Promise<number[]> {
  const areCached = await Promise.all(ids.map(async id => app.has(keyOf(id))));
  return ids.filter(id => areCached[id]);
}

/** Returns how many keys the cache holds. */
async function fill(): Promise<number> {
  for (const id of ids) await app.fill(keyOf(id), valueOf(id));
  return (await cachedIds()).length;
}

/** Each call is awaited by a caller of its own, as in an HTTP route, so a slow one does not lower the rate. */
async function invalidateAll(startUs: number, events: readonly PlannedEvent[]): Promise<void> {
  warnings = 0;
  for (const { id, dueMs } of events) {
    await pauseUntil(startUs + dueMs * 1_000);
    calledAtUs[id] = nowUs();
    app.invalidate(keyOf(id)).catch(warn);
  }
}

async function report(): Promise<ReplicaReport> {
  return { calledAtUs, droppedAtUs, cachedIds: await cachedIds(), warnings };
}

serveQuestions<ReplicaCommand>('ready', command => {
  switch (command.type) {
    case 'isConnected':
      return app.isConnected();
    case 'fill':
      return fill();
    case 'invalidate':
      return void invalidateAll(command.startUs, command.events);
    case 'report':
      return report();
  }
});
