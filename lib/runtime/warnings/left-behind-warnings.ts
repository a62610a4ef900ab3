import type { LeftBehindReason, NodeId } from '../../engine/index.js';
import type { GwyhLogger } from '../logging/logger.js';

/** Min time between two warnings about one node, ms. */
const INTERVAL_MS = 30_000;

/** Max warnings in that time. */
const MAX_WARNINGS = 16;

const CAUSES: Record<LeftBehindReason, string> = {
  slow: 'keeps up with less than a quarter of the rate of the others',
  silent: 'has stopped answering',
  stalled: 'is missing events that do not reach it',
};

/** Logs, on both sides, that an emitter has stopped waiting for a listener. */
export class LeftBehindWarnings {
  private readonly warnedAt = new Map<string, number>();

  constructor(
    private readonly clock: { now(): number },
    private readonly logger: GwyhLogger,
  ) {}

  listenerLeftBehind(id: NodeId, reason: LeftBehindReason): void {
    if (!this.isDue(`to ${id}`)) return;
    this.logger.warn(
      `Node ${id} ${CAUSES[reason]}, so this node no longer waits for it, and it may miss events. ` +
        'Check its network, CPU and handlers, or emit more slowly.',
    );
  }

  leftBehind(origin: NodeId): void {
    if (!this.isDue(`from ${origin}`)) return;
    this.logger.warn(
      `This node does not keep up with node ${origin}, which no longer waits for it, so it may miss events. ` +
        'Check its network, CPU and handlers, and "concurrency".',
    );
  }

  private isDue(key: string): boolean {
    const now = this.clock.now();
    for (const [other, at] of this.warnedAt) if (now - at >= INTERVAL_MS) this.warnedAt.delete(other);
    if (this.warnedAt.has(key) || this.warnedAt.size >= MAX_WARNINGS) return false;
    this.warnedAt.set(key, now);
    return true;
  }
}
