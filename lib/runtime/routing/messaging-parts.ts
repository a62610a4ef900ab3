import type { GwyhEngine } from '../../engine/index.js';
import type { Diagnostics } from '../base/diagnostics.js';
import type { ShutdownState } from '../base/shutdown-state.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { HandlerScheduler } from '../scheduling/handler-scheduler.js';
import type { Directory } from './directory/directory.js';
import type { JoinProgress } from './directory/join-progress.js';
import type { OwnHandlers } from './directory/own-handlers.js';
import type { JoinState } from '../members/join-state.js';
import type { Messenger } from '../messaging/messenger.js';
import type { Scheduler } from '../messaging/scheduler.js';
import type { Meters } from '../monitoring/statistics/meters.js';
import type { MemberLabels } from '../monitoring/warnings/member-labels.js';
import type { Reachability } from './load-balancing/reachability.js';
import type { Router } from './load-balancing/router.js';

/** What requests and events share on a running node. Each class picks what it uses. */
export interface MessagingParts {
  readonly settings: NodeSettings;
  readonly engine: GwyhEngine;
  readonly handlers: OwnHandlers;
  readonly handlerScheduler: HandlerScheduler;
  readonly messenger: Messenger;
  readonly scheduler: Scheduler;
  readonly directory: Directory;
  readonly join: JoinProgress;
  readonly joinState: JoinState;
  readonly shutdown: ShutdownState;
  readonly reachability: Reachability;
  readonly router: Router;
  readonly labels: MemberLabels;
  readonly meters: Meters;
  readonly diagnostics: Diagnostics;
}
