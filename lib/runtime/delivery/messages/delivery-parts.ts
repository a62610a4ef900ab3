import type { HandlerLoad, LostMessage, NodeId } from '../../../engine/index.js';
import type { ListenerBacklogs } from '../../backlog/listener-backlogs.js';
import type { OwnInterest } from '../../routing/directory/interest.js';
import type { Preambles } from '../../preambles/preambles.js';
import type { MissedNotifier } from '../../listeners/missed-notifier.js';
import type { BroadcastQueue } from '../../messaging/pump/broadcast-queue.js';
import type { EnginePump } from '../../messaging/pump/engine-pump.js';
import type { BackpressureWarnings } from '../../monitoring/warnings/backpressure-warnings.js';
import type { UnhandledEvents } from '../../monitoring/warnings/unhandled-events.js';
import type { LeftBehindWarnings } from '../../monitoring/warnings/left-behind-warnings.js';
import type { UndeliveredWarnings } from '../../monitoring/warnings/undelivered-warnings.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';

/** What a node offers to delivery. Only the wiring takes all of it: each class picks what it uses. */
export interface DeliveryParts extends MessagingParts {
  readonly pump: EnginePump;
  readonly interest: OwnInterest;
  readonly queue: BroadcastQueue;
  readonly preambles: Preambles;
  readonly listenerBacklogs: Pick<ListenerBacklogs, 'deliver'>;
  readonly missed: MissedNotifier;
  readonly leftBehind: LeftBehindWarnings;
  readonly undelivered: UndeliveredWarnings;
  readonly unhandled: UnhandledEvents;
  readonly backpressure: BackpressureWarnings;
  /** @param lane by default the application's. */
  handlerLoad(origin: NodeId, lane?: string): HandlerLoad | undefined;
  messageLost(message: LostMessage): void;
  isOrdered(lane: string): boolean;
}
