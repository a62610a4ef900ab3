import { type GwyhEngine, isLive, type NodeId } from '../../engine/index.js';
import { GwyhQueueFullError } from '../base/errors.js';
import { failureError } from './call.js';
import type { Directory } from '../directory/directory.js';
import { Kind } from '../messaging/messages.js';
import type { Messenger } from '../messaging/messenger.js';
import type { Query } from './query.js';
import type { ClientParts } from './request-client.js';

/** Above every request id, which has six bytes. */
const FIRST_LANE = 2 ** 48;

/** Sends messages that get no reply. Each name has a lane, so that its messages stay in order and delay no others. */
export class OneWaySender {
  /** When the last message to each member was queued, on the engine's clock. */
  private readonly sentAt = new Map<NodeId, number>();

  constructor(
    private readonly engine: GwyhEngine,
    private readonly messenger: Messenger,
    private readonly directory: Directory,
    private readonly parts: ClientParts,
  ) {}

  /** Ignores members that are down or unknown. */
  get hasUnacked(): boolean {
    return [...this.sentAt].some(([id, at]) => this.engine.unicast.busySince(id) <= at && this.isLive(id));
  }

  /** A member that is not known yet is accepted: its broadcast may arrive before the news of its join. */
  send(to: NodeId, { service, pattern, body }: Query): void {
    const isGone = this.engine.member(to) !== undefined && !this.isLive(to) && !this.parts.reachability.isLingering(to);
    if (isGone) throw failureError('absent', service.name, to, this.parts.describe(to));
    if (this.directory.isUnsupported(to)) throw failureError('unsupported', service.name, to, this.parts.describe(to));
    if (this.messenger.isCrowded(to)) throw new GwyhQueueFullError('message');
    const lane = FIRST_LANE + service.prefix.reduce((hash, byte) => (Math.imul(hash, 31) + byte) >>> 0, 0);
    this.messenger.send(to, Kind.oneWay, 0, body, lane);
    this.parts.statistics.sentOneWay(pattern, to);
    this.sentAt.set(to, this.engine.now);
  }

  abandoned(id: NodeId): void {
    this.sentAt.delete(id);
  }

  private isLive(id: NodeId): boolean {
    return isLive(this.engine.member(id)?.state ?? 'down');
  }
}
