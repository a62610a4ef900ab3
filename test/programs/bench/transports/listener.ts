/** Counts and times events, in a process of its own. */
import { nowUs } from '../clock.js';
import { serveQuestions } from '../processes.js';
import type { BareTransport, TransportName, WorkerSetup } from './transport.js';

/** `begin` starts a run of so many events; `report` asks how it goes. */
export type ListenerQuestion = { kind: 'begin'; run: number; events: number } | { kind: 'report' };

export interface ListenerReport {
  readonly received: number;
  /** Events that were handled more than once: always 0, or a promise is broken. */
  readonly duplicates: number;
  readonly lastAtUs: number;
  readonly latenciesUs: readonly number[];
  /** Of gwyh since the start; empty for the others. */
  readonly metrics: Record<string, number>;
}

let run = 0;
let received = 0;
let duplicates = 0;
let seen = new Uint8Array(0);
let lastAtUs = 0;
let latenciesUs: number[] = [];

function onEvent(eventRun: number, version: number, sentAtUs: number): void {
  // Late events of the previous run do not count.
  if (eventRun !== run) return;
  if (seen[version]++ > 0) duplicates++;
  lastAtUs = nowUs();
  received++;
  if (sentAtUs > 0) latenciesUs.push(lastAtUs - sentAtUs);
}

const setup = JSON.parse(process.argv[2]!) as WorkerSetup;
const readMetrics = setup.hasNest
  ? await (await import('./applications.js')).createListener(setup.transport as TransportName, setup, onEvent)
  : await (await import('../bare/clients.js')).createListener(setup.transport as BareTransport, setup, onEvent);

serveQuestions<ListenerQuestion>('ready', question => {
  if (question.kind === 'begin') {
    run = question.run;
    seen = new Uint8Array(question.events);
    received = 0;
    duplicates = 0;
    latenciesUs = [];
    return undefined;
  }
  const metrics = readMetrics();
  const report: ListenerReport = { received, duplicates, lastAtUs, latenciesUs, metrics };
  return report;
});
