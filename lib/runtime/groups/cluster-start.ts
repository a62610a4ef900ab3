import type { NodeId } from '../../engine/index.js';
import type { MessagingParts } from '../routing/messaging-parts.js';

/** A group that starts within this time of the cluster's oldest instance is taken for part of the same start, ms. */
const START_MS = 60_000;

/**
 * Only running instances remember a group, so one that starts together with the whole cluster may have existed before.
 * A group that is added to an older cluster is new, and is not meant to get earlier events.
 */
export class ClusterStart {
  /** When the oldest instance started that this node has seen alive, itself included. Monotonic ms. */
  private startedAt: number;

  constructor(private readonly parts: Pick<MessagingParts, 'engine' | 'messenger' | 'scheduler' | 'settings'>) {
    this.startedAt = parts.scheduler.now();
  }

  reviewMember(id: NodeId, now: number): void {
    const { engine, messenger, settings } = this.parts;
    const member = engine.member(id);
    if (member === undefined || !messenger.isLive(id)) return;
    // An incarnation begins as the time of the start.
    const uptimeMs = settings.network.wallClock() - member.incarnation;
    this.startedAt = Math.min(this.startedAt, now - uptimeMs);
  }

  includes(time: number): boolean {
    return time - this.startedAt < START_MS;
  }
}
