import { ACCEPTED } from './broadcast-queue.js';

/**
 * Code that has awaited this many sends in a row, and no other I/O, is a loop. Each of them costs a datagram per
 * listener. A lower value lets the reply of a route with many invalidations overtake the last ones.
 */
export const LOOP_SENDS = 16;

/**
 * Only so many events are held when the application emits them at once. A producer that awaits only the last one
 * of each burst could otherwise not gather several bursts. `Promise.all()` still waits, through the first ones.
 */
export const BURST_EVENTS = 64;

/** An event of the application, or a channel's message, such as an invalidation. */
export type MessageKind = 'event' | 'channel';

interface SendBarrierHost {
  /** Whether messages may wait for a send that is scheduled. */
  hasUnsent(): boolean;
  /** Sends them now. */
  send(): void;
  afterReactions(callback: () => void): void;
}

/**
 * Holds the promise of an emit until the pump has sent, so that the caller's reply cannot overtake the event. Concurrent
 * callers share one send. It does not wait for what a slow member's window or link holds back.
 *
 * A loop is not held, or it could not fill a datagram. Its last events leave as soon as its promise callbacks have run.
 */
export class SendBarrier {
  private nextSend: Promise<void> | undefined;
  private resolveNextSend: () => void = () => undefined;
  /** How many sends in a row the running promise callbacks have awaited. 0 in any other code. */
  private sends = 0;
  /** The last wait of another kind that a caller got, until it ends. */
  private pause: { readonly wait: Promise<void>; readonly sends: number } | undefined;
  /** Whether to send once those callbacks have run. A caller that pauses leaves its events to the pump. */
  private needsSend = false;
  /** Whether callers were released whose callbacks may not have run yet. */
  private hasResumed = false;
  /** The application's events that the running code and its promise callbacks have emitted. */
  private burstEvents = 0;

  constructor(private readonly host: SendBarrierHost) {}

  /**
   * Returns the promise for an event that was just emitted.
   * @param accepted the result of `BroadcastQueue.accepted()`.
   * @param backpressure the wait for consumers that are behind.
   */
  hold(kind: MessageKind, accepted: Promise<void>, backpressure?: Promise<void>): Promise<void> {
    if (backpressure !== undefined) return this.resumeAfter(backpressure);
    const isLoop = this.sends >= LOOP_SENDS;
    // A caller that resumed together with a loop would count as part of it.
    const isBesideLoop = !isLoop && accepted === this.pause?.wait && this.pause.sends >= LOOP_SENDS;
    if (accepted !== ACCEPTED && !isBesideLoop) return this.resumeAfter(accepted);
    if (!this.host.hasUnsent()) return accepted;
    this.needsSend = this.sends > 0;
    if (isLoop) return ACCEPTED;
    if (kind === 'event' && this.sends === 0 && this.countInBurst() > BURST_EVENTS) return accepted;
    this.nextSend ??= new Promise(this.keepResolve);
    return this.nextSend;
  }

  /** Call when the pump has sent, or has stopped. */
  release(): void {
    this.needsSend = false;
    if (this.nextSend === undefined) return;
    this.nextSend = undefined;
    this.resolveNextSend();
    this.follow(this.sends + 1);
  }

  private countInBurst(): number {
    if (this.burstEvents === 0) this.host.afterReactions(this.endBurst);
    this.burstEvents++;
    return this.burstEvents;
  }

  private readonly endBurst = (): void => {
    this.burstEvents = 0;
  };

  private readonly keepResolve = (resolve: () => void): void => {
    this.resolveNextSend = resolve;
  };

  /** Carries the count across the wait. This callback runs before the caller's, because it is added first. */
  private resumeAfter(wait: Promise<void>): Promise<void> {
    this.needsSend = false;
    if (wait === this.pause?.wait) return wait;
    const pause = { wait, sends: this.sends };
    this.pause = pause;
    const resume = (): void => {
      if (this.pause === pause) this.pause = undefined;
      this.needsSend = this.host.hasUnsent();
      if (this.needsSend && pause.sends < LOOP_SENDS) this.host.send();
      this.follow(pause.sends + 1);
    };
    wait.then(resume, resume);
    return wait;
  }

  /** Attributes the events of the promise callbacks that run next to callers who have awaited so many sends. */
  private follow(sends: number): void {
    if (this.sends === 0) this.host.afterReactions(this.endReactions);
    this.sends = Math.max(this.sends, sends);
    this.hasResumed = true;
  }

  /** Sends without returning to the event loop, where new callers would join and prolong the count. */
  private readonly endReactions = (): void => {
    if (this.needsSend) this.host.send();
    if (this.hasResumed) this.host.afterReactions(this.endReactions);
    else this.sends = 0;
    this.hasResumed = false;
  };
}
