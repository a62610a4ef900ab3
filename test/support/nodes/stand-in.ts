import { Log } from '../../../lib/shared/log.js';
import type { GwyhLogger } from '../../../lib/shared/logger.js';
import type { GwyhNode } from '../../../lib/runtime/gwyh-node.js';
import { Backlogs } from '../../../lib/runtime/backlog/backlogs.js';
import { HandlerScheduler } from '../../../lib/runtime/scheduling/handler-scheduler.js';
import type { NodeInternals } from '../../../lib/runtime/lifecycle/internals.js';
import { ListenerList } from '../../../lib/runtime/listeners/node-listeners.js';
import { type JoinStage, JoinState } from '../../../lib/runtime/members/join-state.js';
import { isVisitor } from '../../../lib/runtime/members/visitor.js';
import { Meters } from '../../../lib/runtime/monitoring/statistics/meters.js';

type Mock = Pick<GwyhNode, 'broadcast' | 'serve' | 'isReady' | 'members' | 'on' | 'logger' | 'clock' | 'isClosed'> & {
  handlersBehind?(origin: string): void;
};

/** The internals of a fake node. They use those methods of the fake that it has. */
export function createStandIn(mock: Mock & Partial<Omit<NodeInternals, 'emitEvent' | 'logger'>>): NodeInternals {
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
    isPastFirstJoin: true,
    isEnding: false,
    hasKeys: false,
    isServiceSet: true,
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
    finishLoopBacklog: doNothing,
    refuseWaitingRequests: doNothing,
    reportMissed: info => mock.reportMissed?.(info),
    onPartition: () => doNothing,
    onLeave: listener => mock.on('left', ({ id }) => listener(id)),
    onSilentDeparture: () => doNothing,
    onEnd: () => doNothing,
    trackGaps: () => ({ settleAll: doNothing }),
    setBeforeMessage: doNothing,
    awaitFirstJoin: doNothing,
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
