import type { BroadcastEvent, GwyhEngine, HandlerLoad, LostMessage, NodeId } from '../../../engine/index.js';
import type { Directory } from '../../directory/directory.js';
import type { OwnInterest } from '../../directory/interest.js';
import type { JoinProgress } from '../../directory/join-progress.js';
import type { MissedNotifier } from '../../events/missed-notifier.js';
import type { Messenger } from '../../messaging/messenger.js';
import type { Scheduler } from '../../messaging/scheduler.js';
import type { BroadcastQueue } from '../../pump/broadcast-queue.js';
import type { EnginePump } from '../../pump/engine-pump.js';
import type { Meters } from '../../statistics/meters.js';
import type { BackpressureWarnings } from '../../warnings/backpressure-warnings.js';
import type { UnhandledEvents } from '../../warnings/unhandled-events.js';
import type { LeftBehindWarnings } from '../../warnings/left-behind-warnings.js';
import type { MemberLabels } from '../../warnings/member-labels.js';
import type { UndeliveredWarnings } from '../../warnings/undelivered-warnings.js';

/** What delivery needs from its node. */
export interface DeliveryParts {
  readonly engine: GwyhEngine;
  readonly pump: EnginePump;
  readonly messenger: Messenger;
  readonly scheduler: Scheduler;
  readonly directory: Directory;
  readonly join: JoinProgress;
  readonly interest: OwnInterest;
  readonly queue: BroadcastQueue;
  readonly missed: MissedNotifier;
  readonly labels: MemberLabels;
  readonly leftBehind: LeftBehindWarnings;
  readonly undelivered: UndeliveredWarnings;
  readonly unhandled: UnhandledEvents;
  readonly backpressure: BackpressureWarnings;
  readonly meters: Meters;
  handlerLoad(origin: NodeId): HandlerLoad | undefined;
  messageLost(message: LostMessage): void;
  isOrdered(lane: string): boolean;
  deliver(lane: string, event: BroadcastEvent): void;
}
