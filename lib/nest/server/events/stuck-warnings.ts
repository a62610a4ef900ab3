import type { Meter } from '../../../runtime/internal.js';
import { type GwyhNode, OTHER_PATTERNS } from '../../../runtime/index.js';
import { describeValue, type Log } from '../../../shared/index.js';

const CHECK_MS = 1_000;

/** Between two warnings for one pattern and group. Also how long a handler may hold a key, ms. */
const INTERVAL_MS = 60_000;

/**
 * Warns of the handlers of queue groups that do not end, and so hold up other events. The later events of a key wait at
 * their emitter, out of this node's sight.
 */
export class StuckWarnings {
  /** The handlers that have run since the last check. */
  private readonly active = new Set<Meter>();
  private readonly keyed = new WeakSet<Meter>();
  private readonly warnedAt = new WeakMap<Meter, number>();
  private cancelCheck: (() => void) | undefined;

  constructor(
    private readonly node: GwyhNode,
    private readonly logger: Log,
  ) {}

  /** Call when a handler is about to run. */
  watch(meter: Meter, hasKey = false): void {
    const { clock } = this.node;
    if (hasKey) this.keyed.add(meter);
    this.active.add(meter);
    this.cancelCheck ??= clock.schedule(clock.now() + CHECK_MS, () => this.check());
  }

  stop(): void {
    this.cancelCheck?.();
    this.cancelCheck = undefined;
    this.active.clear();
  }

  private check(): void {
    const meters = [...this.active].filter(({ open, backlog }) => open + backlog > 0);
    this.stop();
    if (this.node.isClosed) return;
    for (const meter of meters) {
      this.warnIfStuck(meter, this.node.clock.now());
      this.watch(meter);
    }
  }

  private warnIfStuck(meter: Meter, now: number): void {
    const { labels, open, backlog } = meter;
    if (backlog === 0 && !this.keyed.has(meter)) return;
    const limitMs = Math.max(meter.stuckAfterMs, backlog > 0 ? 0 : INTERVAL_MS);
    const stuck = meter.countRunningFor(limitMs);
    if (stuck === 0 || now - (this.warnedAt.get(meter) ?? -Infinity) < INTERVAL_MS) return;
    this.warnedAt.set(meter, now);
    this.logger.warn(
      'GWYH_HANDLER_STUCK',
      `Handlers of ${describeValue(labels.pattern)} in queue group ${describeValue(labels.queue ?? OTHER_PATTERNS)} are stuck: ` +
        `${stuck} of ${open} have run for over ${Math.floor(limitMs / 1_000)} s, and ${backlog} events wait for a ` +
        'free "concurrency" slot. Add a timeout to the calls that the handlers await.',
    );
  }
}
