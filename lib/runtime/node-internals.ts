import { identityOf } from './base/identity.js';
import type { GwyhNode } from './gwyh-node.js';
import { INTERNALS, type NodeInternals } from './lifecycle/internals.js';
import { Meters } from './statistics/meters.js';

export type { GapListener } from './events/gaps.js';
export type { GapTracking } from './events/preambles.js';
export type { NodeInternals };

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

/** A mock may have the methods by which earlier releases fed it events, or told it of losses. */
function createStandIn(
  mock: Pick<GwyhNode, 'broadcast' | 'serve'> & Partial<Omit<NodeInternals, 'emitEvent'>>,
): NodeInternals {
  return {
    kind: 'stand-in',
    meters: new Meters(performance),
    labels: { labelOf: id => id },
    connectivity: undefined,
    wasListConfirmed: true,
    emitEvent: (_pattern, payload, options) => mock.broadcast(payload, options),
    emitToService: (_target, _pattern, payload, options) => mock.broadcast(payload, options),
    expectGroups: doNothing,
    setLossListener: doNothing,
    becomeHeir: doNothing,
    settleEvents: () => Promise.resolve(),
    onBroadcastEvent: listener => mock.onBroadcastEvent?.(listener) ?? doNothing,
    announceInterest: () => doNothing,
    joinGroups: (patterns, listener) => mock.joinGroups?.(patterns, listener) ?? doNothing,
    listenAsService: doNothing,
    serveReserved: (name, handler, options) => mock.serve?.(name, handler, options) ?? doNothing,
    setHandlerLoad: doNothing,
    handlersBehind: origin => mock.handlersBehind?.(origin),
    reportMissed: info => mock.reportMissed?.(info),
    trackGaps: doNothing,
    whenInputHandled: doNothing,
    advertisedBy: () => [],
    explainFailedJoin: doNothing,
  };
}

function doNothing(): undefined {}
