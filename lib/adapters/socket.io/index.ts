/** Entry point `nestjs-gwyh/socket.io`. Needs `@nestjs/websockets` and `@nestjs/platform-socket.io`. */
export { createAdapter } from './create-adapter.js';
export type { GwyhAdapterOptions } from './create-adapter.js';
export { createEmitter } from './emitter.js';
export type { GwyhEmitter, GwyhEmitterOptions } from './emitter.js';
export { GwyhIoAdapter } from './gwyh-io.adapter.js';
export type { GwyhIoAdapterOptions, NestIoAdapterOptions } from './gwyh-io.adapter.js';
export type { GwyhAdapter, Packet } from './namespace-adapter.js';
export type { GwyhRecoveryStats } from './recovery-stats.js';
