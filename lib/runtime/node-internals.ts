import { identityOf } from './base/identity.js';
import { Backlogs } from './handlers/backlog/backlogs.js';
import { HandlerScheduler } from './handlers/scheduling/handler-scheduler.js';
import { ListenerList } from './listeners/node-listeners.js';
import type { GwyhNode } from './gwyh-node.js';
import {
  type CacheInternals,
  INTERNALS,
  type NodeInternals,
  type ToolInternals,
  type TransportInternals,
} from './lifecycle/internals.js';
import { type JoinStage, JoinState } from './members/join-state.js';
import { isVisitor } from './members/visitor.js';
import { Meters } from './monitoring/statistics/meters.js';
import { Log } from './base/log.js';
import type { GwyhLogger } from './base/logger.js';

type Mock = Pick<GwyhNode, 'broadcast' | 'serve' | 'isReady' | 'members' | 'on' | 'logger' | 'clock' | 'isClosed'> & {
  handlersBehind?(origin: string): void;
};

const standIns = new WeakMap<object, NodeInternals>();

/**
 * An application's test may override the `GwyhNode` provider with an object that has only published methods, as every
 * release has allowed. Such a mock gets a stand-in here, so that no caller has to check.
 */
export function internalsOf(node: GwyhNode): NodeInternals {
  const internals: NodeInternals | undefined = node[INTERNALS];
  // An automatic mock has every property.
  if (internals?.kind === 'node') return internals;
  const identity = identityOf(node);
  if (!standIns.has(identity)) standIns.set(identity, createStandIn(node));
  return standIns.get(identity)!;
}

export const transportInternalsOf: (node: GwyhNode) => TransportInternals = internalsOf;
export const cacheInternalsOf: (node: GwyhNode) => CacheInternals = internalsOf;
export const toolInternalsOf: (node: GwyhNode) => ToolInternals = internalsOf;

/** The log of a node, or one for another logger that has the node's `mutedWarnings`. */
export function logOf(node: GwyhNode, target?: Pick<GwyhLogger, 'warn'>): Log {
  const { logger } = internalsOf(node);
  return target === undefined ? logger : logger.to(target);
}

/** A mock may have the methods by which earlier releases fed it events, or told it of losses. */
function createStandIn(mock: Mock & Partial<Omit<NodeInternals, 'emitEvent' | 'logger'>>): NodeInternals {
  let joinState: JoinState | undefined;
  // Only a mock that something logs to needs a logger.
  const target: GwyhLogger = {
    log: message => mock.logger.log(message),
    warn: message => mock.logger.warn(message),
    error: message => mock.logger.error(message),
  };
  const logger = new Log(target, []);
  // On a clock that stands still, no handler ever waits.
  const handlerScheduler = new HandlerScheduler({ now: () => 0, endOfTurn: doNothing });
  return {
    kind: 'stand-in',
    logger,
    meters: new Meters(performance),
    diagnostics: { publish: doNothing },
    handlerScheduler,
    backlogs: new Backlogs({
      // Only a mock whose events wait needs a clock.
      get clock() {
        return mock.clock;
      },
      scheduler: handlerScheduler,
      isClosed: () => mock.isClosed,
      handlersBehind: origin => mock.handlersBehind?.(origin),
      reportMissed: info => mock.reportMissed?.(info),
    }),
    labels: { labelOf: id => id },
    // Only a mock under a cache needs to have members and events.
    get joinState() {
      joinState ??= followJoin(mock, logger);
      return joinState;
    },
    connectivity: undefined,
    wasListConfirmed: true,
    isEnding: false,
    hasKeys: false,
    distinguishingScript: undefined,
    emitEvent: (_pattern, payload, options) => mock.broadcast(payload, options),
    emitToService: (_target, _pattern, payload, options) => mock.broadcast(payload, options),
    expectGroups: doNothing,
    setLossListener: doNothing,
    becomeHeir: doNothing,
    settleEvents: () => Promise.resolve(),
    announceEnd: doNothing,
    endGracePeriod: () => Promise.resolve(),
    onBroadcastEvent: listener => mock.onBroadcastEvent?.(listener) ?? doNothing,
    announceInterest: () => doNothing,
    joinGroups: (patterns, listener) => mock.joinGroups?.(patterns, listener) ?? doNothing,
    listenAsService: doNothing,
    serveReserved: (name, handler, options) => mock.serve?.(name, handler, options) ?? doNothing,
    awaitLoopBacklog: doNothing,
    drainLoopBacklog: doNothing,
    refuseWaitingRequests: doNothing,
    reportMissed: info => mock.reportMissed?.(info),
    onPartition: () => doNothing,
    onLeave: listener => mock.on('left', ({ id }) => listener(id)),
    onSilentDeparture: () => doNothing,
    onEnd: () => doNothing,
    trackGaps: doNothing,
    setBeforeMessage: doNothing,
    whenInputHandled: doNothing,
    findReplicaByKey: doNothing,
    advertisedBy: () => [],
    hasEnded: () => false,
    explainFailedJoin: doNothing,
    explainPendingJoin: doNothing,
  };
}

function followJoin(mock: Mock, logger: Log): JoinState {
  const state = new JoinState(
    { isReady: () => mock.isReady, findInstance: () => mock.members().find(member => !isVisitor(member))?.id },
    new ListenerList<JoinStage, JoinStage>(error => logger.error('GWYH_EVENT_LISTENER_FAILED', String(error))),
  );
  state.readinessChanged(mock.isReady);
  mock.on('ready', () => state.readinessChanged(true));
  mock.on('unready', () => state.readinessChanged(false));
  for (const event of ['up', 'left', 'down'] as const) mock.on(event, () => state.update());
  mock.on('tags', member => {
    if (isVisitor(member)) state.visitorFound(member.id);
  });
  return state;
}

function doNothing(): undefined {}
