import { nowUs } from '../clock.js';
import { serveQuestions } from '../processes.js';

export const FLEET_KEYS = [`hex:${'5a3c'.repeat(16)}`];

export interface Window {
  readonly fromUs: number;
  readonly toUs: number;
}

export type Question = { readonly eventsPerSecond: number } | { readonly metric: string } | Window;

/** The events that were emitted in a window. */
export interface Tally {
  readonly sent: number;
  readonly delaysMs: number[];
  /** Since the window began. A slow start raises `missed` too, as a late join. */
  readonly missed: number;
  /** Since the process started. */
  readonly downs: string[];
}

/** A worker's side of a fleet: emits at random times, and records what arrives. */
export class Traffic {
  readonly downs: string[] = [];
  /** Unset on a broker. */
  node: { metrics(): Record<string, number> } | undefined;
  private readonly missedAtUs: number[] = [];
  private readonly sentAtUs: number[] = [];
  private readonly arrivals: { readonly sentAtUs: number; readonly delayMs: number }[] = [];
  private timer: NodeJS.Timeout | undefined;

  recordArrival(sentAtUs: number): void {
    this.arrivals.push({ sentAtUs, delayMs: (nowUs() - sentAtUs) / 1_000 });
  }

  recordMissed(): void {
    this.missedAtUs.push(nowUs());
  }

  serve(hello: unknown, emit: (sentAtUs: number) => void): void {
    serveQuestions<Question>(hello, question => {
      if ('metric' in question) return this.node?.metrics()[question.metric] ?? 0;
      return 'fromUs' in question ? this.tally(question) : this.plan(question.eventsPerSecond, nowUs(), emit);
    });
  }

  /** Counts from the planned times, so that a process that is short of CPU does not emit less. */
  private plan(eventsPerSecond: number, lastDueUs: number, emit: (sentAtUs: number) => void): void {
    clearTimeout(this.timer);
    if (eventsPerSecond === 0) return;
    const dueUs = lastDueUs - (1e6 * Math.log(1 - Math.random())) / eventsPerSecond;
    const delayMs = Math.max(0, (dueUs - nowUs()) / 1_000);
    this.timer = setTimeout(() => {
      const sentAtUs = nowUs();
      this.sentAtUs.push(sentAtUs);
      emit(sentAtUs);
      this.plan(eventsPerSecond, dueUs, emit);
    }, delayMs);
  }

  private tally({ fromUs, toUs }: Window): Tally {
    const isInWindow = (atUs: number): boolean => atUs >= fromUs && atUs < toUs;
    const delaysMs = this.arrivals.filter(({ sentAtUs }) => isInWindow(sentAtUs)).map(({ delayMs }) => delayMs);
    const missed = this.missedAtUs.filter(atUs => atUs >= fromUs).length;
    return { sent: this.sentAtUs.filter(isInWindow).length, delaysMs, missed, downs: this.downs };
  }
}
