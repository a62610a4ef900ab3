/** Entry point `nestjs-gwyh/socket.io`. Needs `@nestjs/websockets` and `@nestjs/platform-socket.io`. */
export { createAdapter, type GwyhAdapterOptions } from './create-adapter.js';
export { createEmitter, type GwyhEmitter, type GwyhEmitterOptions } from './emitter.js';
export { GwyhIoAdapter, type GwyhIoAdapterOptions, type NestIoAdapterOptions } from './gwyh-io.adapter.js';
export type { GwyhAdapter, Packet } from './namespace-adapter.js';
export type { GwyhRecoveryStats } from './recovery-stats.js';
