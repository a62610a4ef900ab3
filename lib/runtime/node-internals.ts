import { channelIdOf } from './events/channel.js';
import type { GapListener } from './events/gaps.js';
import type { GapTracking } from './events/preambles.js';
import type { BroadcastOptions } from './events/node-listeners.js';
import type { GwyhNode } from './gwyh-node.js';
import type { Patterns } from './directory/interest.js';
import type { Expectation } from './config/expected-groups.js';
import { parseZones } from './config/zones.js';
import type { Loss } from './delivery/groups/base/lost-events.js';
import type { ServiceTarget } from './delivery/services/service-emitter.js';
import type { GroupListener } from './directory/own-groups.js';
import { ACCEPTED } from './pump/broadcast-queue.js';
import { Meters } from './statistics/meters.js';
import type { MemberLabels } from './warnings/member-labels.js';

export type { GapListener, GapTracking };

type InternalMethod = 'onBroadcastEvent' | 'announceInterest' | 'setHandlerLoad' | 'serveReserved' | 'emitEvent';

/** What a server and a client use of a node beyond its published API. The declarations of `GwyhNode` omit these keys. */
export interface NodeInternals extends Pick<GwyhNode, InternalMethod & keyof GwyhNode> {
  readonly meters: Meters;
  readonly labels: Pick<MemberLabels, 'labelOf'>;
}

/**
 * Returns the node itself. An application's test may override the `GwyhNode` provider with an object that has only
 * published methods, as every release has allowed. Such an object gets substitutes here, so that no caller has to check.
 */
export function internalsOf(node: GwyhNode): NodeInternals {
  if (node.meters instanceof Meters) return node;
  const substitute: Partial<GwyhNode> = node;
  return {
    meters: new Meters(performance),
    labels: { labelOf: id => id },
    onBroadcastEvent: listener => substitute.onBroadcastEvent?.(listener) ?? (() => undefined),
    announceInterest: () => () => undefined,
    setHandlerLoad: () => undefined,
    serveReserved: (name, handler, options) => node.serve(name, handler, options),
    emitEvent: (_pattern, payload, options) => node.broadcast(payload, options),
  };
}

// The following are not methods, whose names a subclass of GwyhNode may have taken. They accept a test's mock.

/** Like `emitEvent()`, for one service. Throws if the event is refused. */
export function emitToService(
  node: GwyhNode,
  target: ServiceTarget,
  pattern: string,
  payload: Uint8Array,
  options: BroadcastOptions | undefined,
): Promise<void> {
  if (!(node.meters instanceof Meters)) return node.broadcast(payload, options);
  node['throwIfUnsendable'](payload, node.isRunning);
  const zones = options?.zones === undefined ? undefined : parseZones(options.zones);
  const { messaging, pump } = node['running']!;
  const wait = messaging.events.services.emit(target, pattern, zones, payload);
  if (wait === undefined) return pump.whenSent('event', node['parts'].queue.accepted(payload.length));
  return target.confirm ? wait : pump.whenSent('event', ACCEPTED, wait);
}

/** See `EnginePump.whenInputHandled()`. */
export function whenInputHandled(node: GwyhNode): Promise<void> | undefined {
  // Every cache hit comes here, so the check for a mock comes last.
  const wait = node['running']?.pump?.whenInputHandled();
  return wait !== undefined && node.meters instanceof Meters ? wait : undefined;
}

/** See `GroupEmitter.expect()`. The node need not be running yet. */
export function expectGroups(node: GwyhNode, expectations: readonly Expectation[]): void {
  if (expectations.length === 0 || !(node.meters instanceof Meters)) return;
  if (node['running'] === undefined) node['parts'].expectations.push(...expectations);
  else node['running'].messaging.events.groups.expect(expectations);
}

/** See `OwnGroups.listen()`. */
export function listenAsService(node: GwyhNode, listener: GroupListener, patterns?: Patterns): void {
  if (node.meters instanceof Meters && !node.isObserver) node['parts'].handlers.groups.listen(listener, patterns);
}

/** @param isListening whether the listener passes the losses on to the application. */
export function setLossListener(node: GwyhNode, listener: (loss: Loss) => void, isListening: () => boolean): void {
  if (!(node.meters instanceof Meters)) return;
  node['parts'].onLoss = listener;
  node['parts'].handlers.groups.takesDeadLetters = isListening;
}

/** See `OwnGroups.isHeir`. */
export function becomeHeir(node: GwyhNode): void {
  if (!(node.meters instanceof Meters) || node.isObserver) return;
  const { handlers } = node['parts'];
  if (handlers.groups.isHeir) return;
  handlers.groups.isHeir = true;
  handlers.changed();
}

/** See `Preambles.trackGaps()`. The channel must have been opened with `sendAhead`. */
export function trackGaps(node: GwyhNode, channel: string, listener: GapListener): GapTracking | undefined {
  if (!(node.meters instanceof Meters)) return undefined;
  return node['parts'].preambles.trackGaps(channelIdOf(channel), listener);
}

/** See `JoinProgress.wasListConfirmed()`. A node that is not running has nothing to wait for. */
export function wasListConfirmed(node: GwyhNode): boolean {
  return !node.isRunning || node['running']!.messaging.wasListConfirmed;
}

/** See `Messaging.settleEvents()`. */
export async function settleEvents(node: GwyhNode): Promise<void> {
  if (node.meters instanceof Meters && node.isRunning) await node['running']!.messaging.settleEvents();
}

/** Undefined until the node has started. */
export function connectivityOf(
  node: GwyhNode,
):
  { readonly isPartitioned: boolean; readonly partitionedUntil: number; readonly lostAddresses: string[] } | undefined {
  return node.meters instanceof Meters ? node['running']?.connectivity : undefined;
}

/** See `RunningNode.explainFailedJoin()`. */
export function explainFailedJoin(node: GwyhNode): string | undefined {
  return node.meters instanceof Meters ? node['running']?.explainFailedJoin() : undefined;
}
