import type { LeftBehindReason, NodeId } from '../../engine/index.js';
import type { GwyhLogger } from '../logging/logger.js';
import { LogThrottle } from '../logging/log-throttle.js';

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
  private readonly throttle: LogThrottle;

  constructor(
    clock: { now(): number },
    private readonly logger: GwyhLogger,
  ) {
    this.throttle = new LogThrottle(clock, INTERVAL_MS, MAX_WARNINGS);
  }

  listenerLeftBehind(id: NodeId, reason: LeftBehindReason): void {
    if (!this.throttle.admit(`to ${id}`)) return;
    this.logger.warn(
      `Node ${id} ${CAUSES[reason]}, so this node no longer waits for it, and it may miss events. ` +
        'Check its network, CPU and handlers, or emit more slowly.',
    );
  }

  leftBehind(origin: NodeId): void {
    if (!this.throttle.admit(`from ${origin}`)) return;
    this.logger.warn(
      `This node does not keep up with node ${origin}, which no longer waits for it, so it may miss events. ` +
        'Check its network, CPU and handlers, and "concurrency".',
    );
  }
}
