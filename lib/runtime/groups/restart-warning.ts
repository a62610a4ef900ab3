import type { NodeId } from '../../engine/index.js';
import { describeValue } from '../base/errors.js';
import type { MessagingParts } from '../routing/messaging-parts.js';
import type { Destination } from './base/known-groups.js';

/** A group that starts within this time of the cluster's oldest instance is taken for part of the same start, ms. */
const START_MS = 60_000;

/**
 * Warns once if a group has missed events while the whole cluster started. Only running instances remember a group, so
 * it may have existed before. A group that is added to an older cluster is new, and is not meant to get earlier events.
 */
export class RestartWarning {
  /** When the oldest instance started that this node has seen alive, itself included. Monotonic ms. */
  private clusterStartedAt: number;
  private hasWarned = false;

  constructor(private readonly parts: MessagingParts) {
    this.clusterStartedAt = parts.scheduler.now();
  }

  memberChanged(id: NodeId, now: number): void {
    const { engine, messenger, settings } = this.parts;
    const member = engine.member(id);
    if (member === undefined || !messenger.isLive(id)) return;
    // An incarnation begins as the time of the start.
    const uptimeMs = settings.network.wallClock() - member.incarnation;
    this.clusterStartedAt = Math.min(this.clusterStartedAt, now - uptimeMs);
  }

  /** Whether to call `warn()` if a group that started at this time has missed events. */
  appliesAt(groupStartedAt: number): boolean {
    return !this.hasWarned && groupStartedAt - this.clusterStartedAt < START_MS;
  }

  warn({ group, pattern }: Destination): void {
    this.hasWarned = true;
    this.parts.settings.logger.warn(
      'GWYH_GROUP_STARTED_LATE',
      `Queue group ${describeValue(group)} did not get the events (such as ${describeValue(pattern)}) that this ` +
        'node emitted before the first member of the group started. All instances have just started, so none knew of ' +
        'the group. To have such events wait, list the group in "expectedGroups". Logged once.',
    );
  }
}
