import { GOSSIP_INTERVAL_MS, WARNING_INTERVAL_MS } from '../messages/late-budget.js';
import type { Inbox } from './inbox.js';
import { TICK_MS } from './ticks.js';

const INTERVAL_TICKS = WARNING_INTERVAL_MS / TICK_MS;

/** By then, an emitter that failed just before its next gossiped warning has been silent for a warning interval. */
const NEXT_WARNING_TICKS = GOSSIP_INTERVAL_MS / TICK_MS + INTERVAL_TICKS;

/** An emitter gossips at most one warning in a review, so more are deferred only if they were held up. */
const MAX_DEFERRED = 8;

interface GossipedWarning {
  /** The last event that is overdue a warning interval after the arrival. */
  readonly nextOverdue: number;
  /** The lane's last sequence. */
  readonly last: number;
  readonly arrivalTick: number;
}

/** Raises `missed` for an emitter's gossiped warnings, and in place of a warning that it does not live to send. */
export class LateWatch {
  private ticks = 0;
  /** The last event that the emitter has forewarned of, and the tick since which it has been silent. */
  private forewarned = 0;
  private silentSince = 0;
  private readonly deferred: GossipedWarning[] = [];
  /** The last warning that applied to this node, until the next one is due. */
  private applied: GossipedWarning | undefined;

  constructor(private readonly inbox: Inbox) {}

  get needsTicks(): boolean {
    return this.isForewarned || this.deferred.length > 0 || this.applied !== undefined;
  }

  recordMessage(): void {
    this.silentSince = this.ticks;
  }

  /** The events up to the sequence are overdue once the emitter has been silent for a warning interval. */
  forewarn(sequence: number): void {
    if (!this.isForewarned) this.silentSince = this.ticks;
    this.forewarned = Math.max(this.forewarned, sequence);
  }

  /** The warning may be meant for a slower listener, so the events after `overdue` get a warning interval to arrive. */
  receiveGossiped(overdue: number, nextOverdue: number, last: number): void {
    const warning = { nextOverdue, last, arrivalTick: this.ticks };
    if (overdue > this.inbox.delivered) this.apply(warning);
    else if (nextOverdue > this.inbox.delivered) this.deferred.push(warning);
    if (this.deferred.length > MAX_DEFERRED) this.apply(this.deferred.shift()!);
  }

  tick(): void {
    const { deferred } = this;
    this.ticks++;
    while (deferred[0]?.arrivalTick === this.ticks - INTERVAL_TICKS) this.apply(deferred.shift()!);
    if (this.applied?.arrivalTick === this.ticks - NEXT_WARNING_TICKS) this.endWaitForNext(this.applied);
    if (this.isForewarned && this.isEmitterSilent) {
      this.inbox.reportOverdue(this.forewarned, this.forewarned);
      this.forewarned = 0;
    }
  }

  private get isForewarned(): boolean {
    return this.forewarned > this.inbox.received;
  }

  private get isEmitterSilent(): boolean {
    return this.ticks - this.silentSince >= INTERVAL_TICKS;
  }

  private apply(warning: GossipedWarning): void {
    if (warning.nextOverdue <= this.inbox.delivered) return;
    this.inbox.reportOverdue(warning.nextOverdue, warning.last);
    if (warning.last >= (this.applied?.last ?? 0)) this.applied = warning;
  }

  /** An emitter that has fallen silent may have had later events, of which this node has not heard. */
  private endWaitForNext({ nextOverdue }: GossipedWarning): void {
    const { inbox } = this;
    this.applied = undefined;
    const hasCaughtUp = inbox.received >= nextOverdue && (inbox.isEmitterIdle || inbox.hasFarewell);
    if (this.isEmitterSilent && !hasCaughtUp) inbox.reportMissed('delayed');
  }
}
