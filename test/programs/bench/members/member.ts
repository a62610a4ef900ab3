/** A Nest application in a process of its own, which emits events on a schedule, times those it handles, and misbehaves on command. */
import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from 'node:perf_hooks';
import { lastValueFrom } from 'rxjs';
import { nowUs, pauseUntil } from '../clock.js';
import { pause, serveQuestions } from '../processes.js';
import { createApplication } from './application.js';
import type { Arrival, PlannedEvent } from './schedule.js';
import type { MemberSetup } from './setup.js';

export type MemberCommand =
  | { readonly type: 'reaches'; readonly others: number }
  | {
      readonly type: 'emit';
      readonly startUs: number;
      readonly events: readonly PlannedEvent[];
      readonly bytes: number;
    }
  | { readonly type: 'slowDown'; readonly handlerMs: number }
  | { readonly type: 'stall'; readonly stallMs: number; readonly periodMs: number }
  | { readonly type: 'collections' }
  | { readonly type: 'report' };

export interface MemberReport {
  /** Since the previous report. */
  readonly arrivals: readonly Arrival[];
  /** Warnings, errors and failed emits since the load began. */
  readonly warnings: number;
  /** An `emit()` that has not finished counts with its time so far. */
  readonly longestEmitMs: number;
}

interface TimedEvent {
  readonly id: number;
  readonly sentAtUs: number;
  readonly text?: string;
  readonly items?: readonly object[];
}

/** A larger event is a list of small records, as in an application. */
const MAX_TEXT_BYTES = 4_000;

const setup = JSON.parse(process.argv[2]!) as MemberSetup;
const arrivals: Arrival[] = [];
const unfinishedEmits = new Set<TimedEvent>();
let warnings = 0;
let longestEmitUs = 0;
let handlerMs = 0;
let fullCollections = 0;

new PerformanceObserver(list => {
  for (const { detail } of list.getEntries() as { detail?: NodeGCPerformanceDetail }[])
    if (detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR) fullCollections++;
}).observe({ entryTypes: ['gc'] });

function itemOf(index: number): object {
  return { id: 1_000 + index, name: `Product ${1_000 + index}`, price: 19.99, isAvailable: true };
}

/** Writes to stderr, because stdout is for the result. */
function warn(message: unknown): void {
  warnings++;
  if (setup.logsWarnings) console.error(`${setup.transport} ${setup.service}:`, message);
}

const app = await createApplication<TimedEvent>(setup, { log() {}, warn, error: warn }, ({ id, sentAtUs }) => {
  arrivals.push({ id, latencyMs: (nowUs() - sentAtUs) / 1_000 });
  return handlerMs > 0 ? pause(handlerMs) : undefined;
});

/** Each event is awaited by a caller of its own, as in an HTTP route, so a slow `emit()` does not lower the rate. */
async function emitAll(startUs: number, events: readonly PlannedEvent[], bytes: number): Promise<void> {
  const text = 'x'.repeat(
    bytes - JSON.stringify({ id: events.at(-1)?.id, sentAtUs: Math.round(startUs), text: '' }).length,
  );
  const items = Array.from({ length: bytes / (JSON.stringify(itemOf(0)).length + 1) }, (_, i) => itemOf(i));
  for (const { id, dueMs } of events) {
    await pauseUntil(startUs + dueMs * 1_000);
    const sentAtUs = Math.round(nowUs());
    void emit(bytes > MAX_TEXT_BYTES ? { id, sentAtUs, items } : { id, sentAtUs, text });
  }
}

async function emit(event: TimedEvent): Promise<void> {
  unfinishedEmits.add(event);
  try {
    await lastValueFrom(app.client.emit(setup.emits, event), { defaultValue: undefined });
  } catch (error) {
    warn(error);
  }
  unfinishedEmits.delete(event);
  longestEmitUs = Math.max(longestEmitUs, nowUs() - event.sentAtUs);
}

function report(): MemberReport {
  const [oldest] = unfinishedEmits;
  const longestUs = Math.max(longestEmitUs, oldest === undefined ? 0 : nowUs() - oldest.sentAtUs);
  return { arrivals: arrivals.splice(0), warnings, longestEmitMs: longestUs / 1_000 };
}

function stall(stallMs: number, periodMs: number): void {
  // Unlike a busy loop, this takes no core from the other members.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, stallMs);
  setImmediate(() => setTimeout(stall, periodMs - stallMs, stallMs, periodMs));
}

serveQuestions<MemberCommand>('ready', command => {
  switch (command.type) {
    case 'reaches':
      return app.reaches(command.others);
    case 'emit':
      warnings = 0;
      return void emitAll(command.startUs, command.events, command.bytes);
    case 'slowDown':
      return void (handlerMs = command.handlerMs);
    case 'stall':
      return void setImmediate(stall, command.stallMs, command.periodMs);
    case 'collections':
      return fullCollections;
    case 'report':
      return report();
  }
});
