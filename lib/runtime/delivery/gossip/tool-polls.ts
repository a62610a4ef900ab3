import { Timer } from '../../../engine/index.js';
import type { Audiences } from '../direct/audiences.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';

const REPEATS = 4;
const INTERVAL_MS = 1_000;

/** Repeats a burst's last poll, or a tool whose full link drops them all would never learn that it was left behind. */
export class ToolPolls {
  private round = 0;
  private repeatsLeft = 0;
  private readonly timer = new Timer(() => this.repeat());

  constructor(
    private readonly parts: Pick<DeliveryParts, 'engine' | 'pump' | 'scheduler'>,
    private readonly audiences: Audiences,
  ) {}

  /** Call after each gossiped event. */
  sent(): void {
    const { round } = this.parts.engine.poller;
    if (round === this.round) return;
    this.round = round;
    if (!this.audiences.hasVisitors) return;
    this.repeatsLeft = REPEATS;
    this.parts.scheduler.after(this.timer, INTERVAL_MS);
  }

  private repeat(): void {
    const { engine, pump, scheduler } = this.parts;
    engine.poller.request();
    // This poll is no sign of a burst.
    this.round = engine.poller.round + 1;
    pump.drainAfterCommand();
    this.repeatsLeft--;
    if (this.repeatsLeft > 0) scheduler.after(this.timer, INTERVAL_MS);
  }
}
