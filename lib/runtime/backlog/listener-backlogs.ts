import { type BroadcastEvent, type BroadcastMeta, put } from '../../engine/index.js';
import type { Log } from '../../shared/index.js';
import type { ListenerList, NodeListeners } from '../listeners/node-listeners.js';
import type { Channels } from '../messaging/channels/channel.js';
import { APPLICATION_LANE } from '../routing/directory/interest.js';
import type { HandlerScheduler } from '../scheduling/handler-scheduler.js';
import { HandlerCost } from '../scheduling/time-slice.js';
import type { Backlogs } from './backlogs.js';
import type { HandlerBacklog } from './handler-backlog.js';

interface ListenerBacklogsHost {
  readonly scheduler: HandlerScheduler;
  readonly backlogs: Backlogs;
  readonly listeners: NodeListeners;
  readonly channels: Pick<Channels, 'sendsAhead' | 'deliverAhead'>;
  readonly logger: Log;
}

/** The listeners of the application's broadcasts, or of one channel. */
interface Lane {
  readonly name: string;
  readonly listeners: ListenerList<Uint8Array, BroadcastMeta>;
  readonly cost: HandlerCost;
  /** Created when an event first has to wait. */
  backlog?: HandlerBacklog;
}

/** Passes received events to the node's listeners. Those of `onBroadcast()` yield to the event loop, as Nest's handlers do. */
export class ListenerBacklogs {
  private readonly lanes = new Map<string, Lane>();
  private readonly application: Lane;

  constructor(private readonly host: ListenerBacklogsHost) {
    this.application = this.addLane(APPLICATION_LANE, host.listeners.broadcast);
  }

  deliver(lane: string, event: BroadcastEvent): void {
    const { channels, listeners, scheduler } = this.host;
    if (lane === APPLICATION_LANE) scheduler.deliver(this.receive, this.application, event);
    // Invalidations and the like must not wait for anything.
    else if (channels.sendsAhead(lane)) channels.deliverAhead(lane, event);
    else scheduler.deliver(this.receive, this.lanes.get(lane) ?? this.addLane(lane, listeners.channel(lane)), event);
  }

  close(): void {
    for (const { backlog } of this.lanes.values()) backlog?.clear();
  }

  private readonly receive = (lane: Lane, event: BroadcastEvent): void => {
    const { listeners, scheduler } = this.host;
    const hasListeners = lane.listeners.all.length > 0;
    const mustWait = hasListeners && scheduler.mustWait(event.origin.id, lane.name);
    // A server has a backlog of its own.
    if (lane === this.application) listeners.broadcastEvent.emit(event);
    if (mustWait) this.hold(lane, event);
    else if (hasListeners) this.start(lane, event);
    event.release();
  };

  private start(lane: Lane, event: BroadcastEvent): void {
    const { slice } = this.host.scheduler;
    slice.beforeHandler(lane.cost);
    lane.listeners.emit(event.payload, event);
    slice.afterHandler();
  }

  private hold(lane: Lane, event: BroadcastEvent): void {
    lane.backlog ??= this.host.backlogs.createForListeners(lane.name, this.host.logger);
    const copy = event.copy();
    lane.backlog.add(lane.backlog.loop, copy, copy.end, () => {
      this.start(lane, copy);
      copy.release();
    });
  }

  private addLane(name: string, listeners: Lane['listeners']): Lane {
    return put(this.lanes, name, { name, listeners, cost: new HandlerCost() });
  }
}
