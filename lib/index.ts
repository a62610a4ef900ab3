export * from './runtime/index.js';

export { gwyh } from './nest/gwyh.bootstrap.js';
export { GwyhClientProxy } from './nest/gwyh.client.js';
export type { GwyhClientOptions } from './nest/gwyh.client.js';
export { GWYH_TRANSPORT } from './nest/gwyh.constants.js';
export { GwyhContext } from './nest/gwyh.context.js';
export { GwyhEncodeError, GwyhEventsOnlyError } from './nest/gwyh.errors.js';
export type { GwyhEvents, GwyhStatus } from './nest/gwyh.events.js';
export { GwyhHealthIndicator } from './nest/gwyh.health.js';
export type { GwyhHealth, GwyhHealthOptions } from './nest/gwyh.health.js';
export type {
  GwyhModuleExtras,
  GwyhModuleOptions,
  GwyhModuleOptionsInput,
  GwyhOptionsFactory,
} from './nest/gwyh.module-options.js';
export type { GwyhClientMetricName, GwyhServerMetricName } from './nest/gwyh.metrics.js';
export { GwyhModule } from './nest/gwyh.module.js';
export { GwyhRecord, GwyhRecordBuilder } from './nest/gwyh.record.js';
export { GwyhServer } from './nest/gwyh.server.js';
export type { GwyhServerOptions } from './nest/gwyh.server.js';
export { OnGwyhMissed } from './nest/on-gwyh-missed.decorator.js';
export { getGwyhToken, gwyhTransport, InjectGwyh } from './nest/named-clusters.js';
export type { GwyhTransportOptions } from './nest/standalone.js';
export { GwyhRequestContext } from './nest/gwyh.request-context.js';
export type { GwyhMemberResult, GwyhSendAllOptions, GwyhSendOptions } from './nest/request-calls.js';
export { decodeEvent, encodeEvent } from './nest/event-codec.js';
export type { EncodeOptions, GossipEvent } from './nest/event-codec.js';
