import type { MissedEvent, MissedInfo, MissedReason } from '../../engine/index.js';
import { type Clock, Coalescer, type Log } from '../../shared/index.js';
import type { HandlerScheduler } from '../scheduling/handler-scheduler.js';
import type { NodeListeners } from './node-listeners.js';

/** Losses found within this many ms of the first are reported with it: one outage affects many origins. */
const COLLECT_MS = 300;

/** Min time between two notifications, ms. Each one typically flushes a cache. */
const MIN_INTERVAL_MS = 1_000;

/** Min time between two log lines for one reason, ms. */
const LOG_INTERVAL_MS = 30_000;

const CAUSES: Record<MissedReason, string> = {
  lost:
    'not received, and no longer available for retransmission. To recover from longer outages, raise "repairCache" ' +
    'on all instances',
  delayed: 'overdue. The network, this instance or its handlers are too slow for the traffic',
  overload: 'dropped because this instance is overloaded',
  too_large: 'larger than "maxMessageBytes" of this instance. Use the same value on all instances',
  undecodable: 'could not be decoded. Use the same serializer on all instances',
};

/** Combines two losses, with the reason of the first. */
export function mergeMissed(first: MissedInfo | undefined, { reason, origin, count }: MissedInfo): MissedInfo {
  if (first === undefined) return { reason, origin, count };
  return {
    reason: first.reason,
    origin: first.origin?.id === origin?.id ? origin : undefined,
    count: first.count === undefined || count === undefined ? undefined : first.count + count,
  };
}

/** Coalesces losses into `missed` notifications, and those into log lines. A loss is never reported before it occurred. */
export class MissedNotifier {
  /** Notifications so far. */
  raised = 0;
  private readonly notifications: Coalescer<MissedInfo>;
  /** The channels that the pending notification concerns, and the one being raised. Undefined stands for all. */
  private pendingChannels = new Set<MissedEvent['channel']>();
  private raisedChannels = new Set<MissedEvent['channel']>();
  private readonly logs = new Map<MissedReason, Coalescer<MissedInfo>>();
  /** False if the pending notification is only for a late join, which has its own log line. */
  private needsLog = false;
  /** Whether the pending notification is for events that will never arrive. */
  private hasGap = false;

  constructor(
    clock: Clock,
    private readonly logger: Pick<Log, 'warn'>,
    private readonly listeners: Pick<NodeListeners, 'missed' | 'createList'>,
    private readonly scheduler: Pick<HandlerScheduler, 'afterWaiting'>,
  ) {
    const log = (info: MissedInfo): void => logger.warn('GWYH_EVENT_MISSED', describeMissed(info));
    const logOptions = { intervalMs: LOG_INTERVAL_MS, merge: mergeMissed, emit: log };
    const emit = (info: MissedInfo): void => {
      this.raised++;
      this.raisedChannels = this.pendingChannels;
      this.pendingChannels = new Set();
      const log = this.logs.getOrInsertComputed(info.reason, () => new Coalescer(clock, logOptions));
      if (this.needsLog) log.add(info);
      this.needsLog = false;
      if (this.hasGap) scheduler.afterWaiting(() => this.repeat(info), '');
      this.hasGap = false;
      listeners.missed.emit(info);
    };
    this.notifications = new Coalescer(clock, {
      collectMs: COLLECT_MS,
      intervalMs: MIN_INTERVAL_MS,
      merge: mergeMissed,
      emit,
    });
  }

  add(info: MissedInfo, channel: MissedEvent['channel']): void {
    this.pendingChannels.add(channel);
    this.needsLog = true;
    this.hasGap ||= info.reason !== 'delayed';
    this.notifications.add(info);
  }

  /** Calls back after each loss that may concern the channel, and again after the messages from before that loss. */
  follow(channel: string, onMissed: (info: MissedInfo) => void): void {
    const listener = this.listeners.createList<MissedInfo>();
    listener.add(onMissed);
    this.listeners.missed.add(info => {
      if (!this.affects(channel)) return;
      // A log of messages needs the report at the gap's place too.
      this.scheduler.afterWaiting(() => listener.emit(info), channel);
      listener.emit(info);
    });
  }

  /** Events from before the gap have run since the notification, and may have overwritten what the application reloaded. */
  private repeat(info: MissedInfo): void {
    if (this.pendingChannels.size === 0) this.notifications.add(info);
  }

  /** Reports the events from before a late first join, to the application and to these channels. */
  addLateJoin(apartMs: number, channels: readonly string[]): void {
    this.logger.warn(
      'GWYH_EVENT_MISSED',
      `Missed events: this instance took ${Math.round(apartMs / 1_000)} s to find the other running instances, ` +
        'and did not receive their events in that time. ' +
        'If the log also reports CPU starvation, give the instances more CPU. Otherwise check "peers" ' +
        '(GWYH_PEERS), DNS and the firewall.',
    );
    for (const channel of channels) this.pendingChannels.add(channel);
    this.notifications.add({ reason: 'lost' });
  }

  /** Whether the notification that is being raised may concern the channel. */
  affects(channel: string): boolean {
    return this.raisedChannels.has(undefined) || this.raisedChannels.has(channel);
  }

  raise(): void {
    this.notifications.reportPending();
  }

  /** Raises and logs what is pending now. */
  reportPending(): void {
    this.raise();
    for (const log of this.logs.values()) log.reportPending();
  }
}

function describeMissed({ reason, origin, count }: MissedInfo): string {
  const events = count === undefined ? 'events' : count === 1 ? '1 event' : `up to ${count} events`;
  return `Missed ${events}${origin === undefined ? '' : ` from node ${origin.id}`}: ${CAUSES[reason]}.`;
}
