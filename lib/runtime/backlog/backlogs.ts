import type { HandlerLoad, NodeId } from '../../engine/index.js';
import type { Log } from '../../shared/index.js';
import { SERVER_OPTIONS } from '../config/option-table.js';
import { APPLICATION_LANE } from '../routing/directory/interest.js';
import type { Place } from '../scheduling/handler-scheduler.js';
import { type BacklogHost, HandlerBacklog } from './handler-backlog.js';

const DEFAULT_MAX_BYTES = SERVER_OPTIONS.maxHandlerBacklogBytes.default;

/** Everything that waits for a node's handlers: the events of each server and channel, one-way messages and replies. */
export class Backlogs {
  /** The limit of each backlog. A server sets it to its `maxHandlerBacklogBytes`. */
  maxBytes = DEFAULT_MAX_BYTES;
  private readonly paced: HandlerBacklog[] = [];
  private heldBytes = 0;

  constructor(private readonly host: BacklogHost) {}

  /** For channels, adapters and `onBroadcast()`. A limit that was lowered for a server's handlers must not drop their messages. */
  createForListeners(lane: string, logger: Log): HandlerBacklog {
    return this.create(lane, logger, Math.max(DEFAULT_MAX_BYTES, this.maxBytes));
  }

  create(lane: string, logger: Log, maxBytes = this.maxBytes): HandlerBacklog {
    const backlog = new HandlerBacklog(this.host, lane, maxBytes, logger);
    this.paced.push(backlog);
    return backlog;
  }

  /** Queue groups have flow control of their own. */
  createForGroups(logger: Log): HandlerBacklog {
    return new HandlerBacklog(this.host, APPLICATION_LANE, this.maxBytes, logger, true);
  }

  /** How far the handlers and listeners of a lane are behind with an origin's events. */
  loadOf(origin: NodeId, lane = APPLICATION_LANE): HandlerLoad | undefined {
    const loads = this.paced.filter(backlog => backlog.lane === lane).map(backlog => backlog.loadOf(origin));
    return loads.length === 0 ? undefined : loads.reduce(combineLoads);
  }

  /**
   * Queues a one-way message or a reply behind its sender's earlier messages. Only this node's acks slow that sender,
   * so beyond the limit, handlers block the event loop instead of losing messages.
   */
  hold(sender: NodeId, bytes: number, { start, isReply }: Pick<Place, 'start' | 'isReply'>): void {
    const { scheduler, clock } = this.host;
    const release = (): void => {
      this.heldBytes -= bytes;
      start();
    };
    this.heldBytes += bytes;
    scheduler.waitInOrder(sender, { start: release, since: clock.now(), bytes, isReply });
    scheduler.startWhile(sender, () => this.heldBytes > this.maxBytes);
  }

  /** See `HandlerBacklog.abandon()`. */
  abandon(): void {
    for (const backlog of this.paced) backlog.abandon();
  }
}

function combineLoads(a: HandlerLoad, b: HandlerLoad): HandlerLoad {
  return {
    utilization: Math.max(a.utilization, b.utilization),
    waiting: a.waiting + b.waiting,
    room: Math.min(a.room, b.room),
    isFull: a.isFull || b.isFull,
  };
}
