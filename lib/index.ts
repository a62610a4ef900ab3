// Must come first.
import './nest/internals/load-order.js';

export * from './runtime/index.js';

export { gwyh } from './nest/module/gwyh.bootstrap.js';
export { GwyhClientProxy } from './nest/client/gwyh.client.js';
export type { DataArgument, RequestArguments, ResponseOf } from './nest/client/message-maps.js';
export { GwyhServiceClient, type GwyhServiceOptions } from './nest/client/gwyh.service-client.js';
export { GwyhClientsModule } from './nest/module/service-clients.js';
export type {
  GwyhAsyncClientRegistration,
  GwyhClassClientRegistration,
  GwyhClientOptionsFactory,
  GwyhClientRegistration,
} from './nest/module/service-clients.js';
export {
  GwyhDeliveryError,
  type GwyhDeliveryFailure,
  type GwyhExpectedGroup,
  type GwyhExpectedGroups,
  type GwyhUndeliveredReason,
} from './runtime/internal.js';
export { OnGwyhUndelivered, type GwyhUndeliveredEvent } from './nest/module/on-gwyh-undelivered.decorator.js';
export type { GwyhClientOptions } from './nest/client/gwyh.client-options.js';
export { GWYH_TRANSPORT } from './nest/options/gwyh.constants.js';
export { GwyhContext, type GwyhContextArgs } from './nest/context/gwyh.context.js';
export { GwyhEncodeError, GwyhEventsOnlyError } from './nest/errors/gwyh.errors.js';
export type { GwyhEvents, GwyhStatus } from './nest/monitoring/gwyh.events.js';
export { GwyhHealthIndicator, type GwyhHealth, type GwyhHealthOptions } from './nest/module/gwyh.health.js';
export type {
  GwyhModuleAsyncOptions,
  GwyhModuleExtras,
  GwyhModuleOptions,
  GwyhModuleOptionsInput,
  GwyhOptionsFactory,
} from './nest/options/gwyh.module-options.js';
export type { GwyhClientMetricName, GwyhServerMetricName } from './nest/monitoring/gwyh.metrics.js';
export { GwyhModule } from './nest/module/gwyh.module.js';
export { GwyhRecord, GwyhRecordBuilder } from './nest/client/gwyh.record.js';
export { GwyhServer } from './nest/server/gwyh.server.js';
export type { GwyhServerOptions } from './nest/options/gwyh.server-options.js';
export { OnGwyhMissed } from './nest/module/on-gwyh-missed.decorator.js';
export { getGwyhToken, gwyhTransport, InjectGwyh } from './nest/module/named-clusters.js';
export type { GwyhTransportOptions } from './nest/options/standalone.js';
export { GwyhRequestContext } from './nest/context/gwyh.request-context.js';
export type { GwyhMemberResult, GwyhSendAllOptions, GwyhSendOptions } from './nest/client/request-calls.js';
export { decodeEvent, decodeEventPattern, encodeEvent } from './nest/codec/event-codec.js';
export type { EncodeOptions, EventMetadata, GossipEvent } from './nest/codec/event-codec.js';
