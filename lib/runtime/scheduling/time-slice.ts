import type { DatagramNetwork } from '../network/datagram-network.js';
import { ArrivingBurst } from './arriving-burst.js';

/** Handlers yield to the event loop after this long, ms. The last batch can add to it. */
export const SLICE_MS = 30;

/** If the rest of the process keeps taking longer while they yield, they get as long, up to this many ms. */
const MAX_SLICE_MS = 1_000;

/** Watching for the end of a turn costs one more, so it begins only once handlers have taken this long, ms. */
const WATCH_AFTER_MS = 10;

/**
 * A batch ends when its handlers are expected to take this long, ms. They run back to back and so share their writes,
 * which matters most to broadcasts that each take tens of ms to reach thousands of sockets.
 */
const BATCH_MS = 100;

/** Each pause reads only one congestion window, so batches are shorter while input is more urgent than writes, ms. */
const SHORT_BATCH_MS = 10;

/** A batch also ends after so many handlers, in case they have become slow. Fewer would cost quick handlers their speed. */
const MAX_BATCH = 16;

/** The first handler after a pause of this many ms is a batch of its own, because a burst may differ from the last. */
const PAUSE_MS = 20;

/** A handler's expected time rises at once, and falls by this factor with each quick run. */
const DECAY = 0.8;
const ASSUMED_COST_MS = 10;
const MIN_COST_MS = 0.001;

/** From this mean time on, handlers cost far more than a wait in a backlog does, ms. */
const SLOW_HANDLER_MS = 0.1;

/** The time of all handlers so far, ms. Keyed by the network, which the nodes of a process share. */
const processTotals = new WeakMap<object, { ms: number }>();

/** How long the calls of one handler block the event loop. */
export class HandlerCost {
  ms = ASSUMED_COST_MS;
  /** The value of `ms` during the present batch. */
  expectedMs = ASSUMED_COST_MS;
  /** Until then, a call ends its batch. */
  isMeasured = false;

  /** @param isNestEvent whether the application's method is called only in a promise callback. Replies wait for that. */
  constructor(readonly isNestEvent = false) {}
}

/**
 * - `open`: a handler may start.
 * - `measuring`: the batch is full. Its time is known once its promise callbacks have run.
 * - `yielding`: the slice is used up, and the event loop has its turn.
 */
export type SliceState = 'open' | 'measuring' | 'yielding';

export type SliceClock = Pick<DatagramNetwork, 'now' | 'endOfTurn' | 'afterReactions'>;

interface SliceHost {
  /** Whether the socket or the engine holds input that should be read before the next slice. */
  hasInput(): boolean;
  /** A measurement or a turn of the event loop has ended. */
  resume(): void;
}

/**
 * Measures how long handlers have kept the event loop from turning. Most of a handler runs in promise callbacks, so
 * handlers start in batches, and each batch is timed as a whole. A virtual clock stands still, so there they never yield.
 */
export class TimeSlice {
  state: SliceState = 'open';
  /** Running totals, ms: what the started handlers were expected to take, and what the slow ones took. */
  expectedMs = 0;
  slowMs = 0;
  private readonly burst = new ArrivingBurst();
  private readonly batch: HandlerCost[] = [];
  private batchExpectedMs = 0;
  private batchStartedAt = 0;
  /** What a handler of the last batch took on average, ms. */
  private meanMs = 0;
  private activeAt = -Infinity;
  /** The batch is full when `expectedMs` reaches this value. */
  private batchLimitMs = 0;
  private isMeasurementDue = false;
  private sliceMs = SLICE_MS;
  private usedMs = 0;
  private isAwaitingTurn = false;
  private yieldedAt = 0;
  private turnsYielded = 0;
  private readonly processTotal: { ms: number };
  private processTotalAtYield = 0;
  /** What the rest of the process took the last time, ms. */
  private lastOthersMs = 0;

  constructor(
    private readonly clock: SliceClock,
    private readonly host: SliceHost,
  ) {
    this.processTotal = processTotals.getOrInsert(clock, { ms: 0 });
  }

  /** Call right before a handler. */
  beforeHandler(cost: HandlerCost, isInputUrgent = false): void {
    if (this.batch.length === 0) {
      this.batchStartedAt = this.clock.now();
      this.batchLimitMs = this.expectedMs;
      if (this.batchStartedAt - this.activeAt < PAUSE_MS)
        this.batchLimitMs += isInputUrgent ? SHORT_BATCH_MS : BATCH_MS;
    }
    if (!cost.isMeasured) this.batchLimitMs = 0;
    this.batch.push(cost);
    cost.expectedMs = cost.ms;
    this.batchExpectedMs += cost.ms;
    this.expectedMs += cost.ms;
  }

  /** Call when it has returned or thrown. */
  afterHandler(): void {
    const { clock } = this;
    if (clock.afterReactions === undefined) return this.measure();
    if (!this.isMeasurementDue) clock.afterReactions(this.measure);
    this.isMeasurementDue = true;
    const isFull = this.expectedMs >= this.batchLimitMs || this.batch.length >= MAX_BATCH;
    if (isFull && this.state === 'open') this.state = 'measuring';
  }

  /** Call for each message that has to wait. One whose handler is not known counts like those of the last batch. */
  noteArrival(bytes: number, cost: HandlerCost | undefined, now: number): void {
    this.burst.add(bytes, cost?.ms ?? this.meanMs, now);
  }

  /** Ends the batch if the methods of its event handlers may not have been called yet. Returns whether it did. */
  awaitEventHandlers(): boolean {
    const isPending = this.batch.some(cost => cost.isNestEvent);
    if (isPending && this.state === 'open') this.state = 'measuring';
    return isPending;
  }

  private readonly measure = (): void => {
    this.isMeasurementDue = false;
    if (this.batch.length === 0) return;
    const now = this.clock.now();
    this.endBatch(now - this.batchStartedAt);
    this.activeAt = now;
    if (this.usedMs >= WATCH_AFTER_MS && !this.isAwaitingTurn) this.awaitTurn();
    if (this.state === 'yielding') return;
    this.state = this.usedMs < this.sliceMs ? 'open' : 'yielding';
    if (this.state === 'yielding') this.burst.beginPause(this.usedMs, now);
    this.yieldedAt = now;
    this.turnsYielded = 0;
    this.processTotalAtYield = this.processTotal.ms;
    this.host.resume();
  };

  /** Splits the batch's time in proportion to what each handler was expected to take. */
  private endBatch(ms: number): void {
    const { batch } = this;
    this.meanMs = ms / batch.length;
    const ratio = ms / this.batchExpectedMs;
    this.batchExpectedMs = 0;
    while (batch.length > 0) {
      const cost = batch.pop()!;
      cost.ms = Math.max(ratio * cost.expectedMs, DECAY * cost.ms, MIN_COST_MS);
      cost.isMeasured = true;
    }
    this.usedMs += ms;
    this.processTotal.ms += ms;
    if (this.meanMs >= SLOW_HANDLER_MS) this.slowMs += ms;
  }

  private awaitTurn(): void {
    this.isAwaitingTurn = true;
    this.clock.endOfTurn(this.endTurn);
  }

  private readonly endTurn = (): void => {
    this.isAwaitingTurn = false;
    const lastActiveAt = this.activeAt;
    // The writes that follow a batch are no pause.
    this.activeAt = this.clock.now();
    if (this.state !== 'yielding') return this.beginSlice(SLICE_MS);
    // The first turn may be the rest of the one in which the handlers ran.
    this.turnsYielded++;
    const yieldedMs = this.clock.now() - this.yieldedAt;
    const needsTurn = this.host.hasInput() || this.turnsYielded < 2;
    if (needsTurn && yieldedMs < SLICE_MS) return this.awaitTurn();
    // A clock that stands still, as in a test, would never end the wait.
    if (this.activeAt > lastActiveAt && this.burst.isExpected(this.activeAt)) return this.awaitTurn();
    this.state = 'open';
    this.beginSlice(this.takeFairShare(yieldedMs));
    // A longer slice holds for this turn only.
    if (this.sliceMs > SLICE_MS) this.awaitTurn();
    this.host.resume();
  };

  /** Neither a single pause counts, nor the handlers of another node, whose slices would grow with this one's. */
  private takeFairShare(yieldedMs: number): number {
    const othersMs = yieldedMs - (this.processTotal.ms - this.processTotalAtYield);
    const ms = Math.min(MAX_SLICE_MS, othersMs, this.lastOthersMs);
    this.lastOthersMs = othersMs;
    return Math.max(SLICE_MS, ms);
  }

  private beginSlice(ms: number): void {
    this.sliceMs = ms;
    this.usedMs = 0;
  }
}
