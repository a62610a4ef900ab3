/** Entry point `nestjs-gwyh/node`, which does not load Nest. */
export { GwyhNode, type NodeState } from './gwyh-node.js';
export type { BroadcastListener, BroadcastOptions, MemberEventName } from './listeners/node-listeners.js';
export type { LinkInfo } from './members/link-info.js';
export type { MemberInfo } from './members/member-info.js';
export {
  GwyhArgumentError,
  GwyhBindError,
  GwyhClosedError,
  GwyhError,
  GwyhMessageTooLargeError,
  GwyhNotReadyError,
  GwyhOptionsError,
  GwyhQueueFullError,
} from '../shared/index.js';
export type * from './config/gwyh-node-options.js';
export type {
  BroadcastMeta,
  BroadcastOrigin,
  Endpoint,
  LostMessage,
  MissedInfo,
  MissedReason,
  NodeId,
  RandomFill,
  Strategy,
} from '../engine/index.js';
export type {
  DatagramListener,
  DatagramNetwork,
  DatagramSocket,
  OffloadState,
  SocketErrorListener,
} from './network/datagram-network.js';
export type { GwyhLogger } from '../shared/index.js';
export type { GwyhMetrics, GwyhNodeMetricName } from './monitoring/statistics/node-metrics.js';
export type { GwyhChannel, GwyhChannelOptions } from './messaging/channels/channel.js';
export { optionParsers, type ParsedOptions, parseOptions } from './config/library-options.js';
export type { OptionParser } from './config/scalars.js';
export type { Tags } from './config/tags.js';
export * from './requests/request-errors.js';
export type * from './messaging/request-types.js';
export { matchesPattern } from '../shared/index.js';
export * from './monitoring/statistics/statistics-types.js';
export { GwyhInspector } from './gwyh-inspector.js';
export { UNKNOWN_SERVICE } from '../shared/index.js';
export type { CacheStatus } from './requests/status/cache-status.js';
export type { InstanceInfo, NodeStatus, PathState, ProbeArrival } from './requests/status/status-types.js';
export { GWYH_VISITOR, isVisitor } from './members/visitor.js';
