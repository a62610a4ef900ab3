import { nowUs } from '../clock.js';
import { pause } from '../processes.js';
import type { Emitter } from './transport.js';

/** Events emitted between two awaits: enough to keep the emitter busy, few enough to let it breathe. */
const BATCH = 100;

/** At a steady rate, the emitter wakes up this often, ms. */
const STEADY_STEP_MS = 1;

/** So many events, as fast as it goes; or, with a rate, evenly and with the time of each in it. */
export interface EmitQuestion {
  kind: 'emit';
  run: number;
  events: number;
  perSecond?: number;
}

export interface EmitterReport {
  readonly begunUs: number;
  readonly tookUs: number;
}

export async function emitRun(emitter: Emitter, { run, events, perSecond }: EmitQuestion): Promise<EmitterReport> {
  const begunUs = nowUs();
  await (perSecond === undefined ? flatOut(emitter, run, events) : steady(emitter, run, events, perSecond));
  return { begunUs, tookUs: nowUs() - begunUs };
}

async function flatOut({ emit, accepted }: Emitter, run: number, events: number): Promise<void> {
  for (let sent = 0; sent < events;) {
    const end = Math.min(events, sent + BATCH);
    while (sent < end) emit(run, sent++, 0);
    await accepted();
    await new Promise(resolve => setImmediate(resolve));
  }
}

async function steady({ emit }: Emitter, run: number, events: number, perSecond: number): Promise<void> {
  const begunUs = nowUs();
  for (let sent = 0; sent < events;) {
    const due = Math.min(events, Math.ceil(((nowUs() - begunUs) / 1e6) * perSecond));
    while (sent < due) emit(run, sent++, nowUs());
    await pause(STEADY_STEP_MS);
  }
}
