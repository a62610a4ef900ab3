import 'reflect-metadata';
import { EventEmitter } from 'node:events';
import { ModulesContainer } from '@nestjs/core';
import { IoAdapter } from '@nestjs/platform-socket.io';
import { WebSocketGateway } from '@nestjs/websockets';
import { Server } from 'socket.io';
import { afterEach, expect, it, vi } from 'vitest';
import { GwyhIoAdapter } from '../../../lib/adapters/socket.io/index.js';
import { GwyhAdapter } from '../../../lib/adapters/socket.io/namespace-adapter.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/** An application with these providers. Its servers have no port. */
function createApplication(...providers) {
  const cluster = new NodeCluster();
  const node = cluster.create();
  const modules = new ModulesContainer().set('app', { providers: new Map(providers.entries()) });
  const app = { get: token => (token === ModulesContainer ? modules : node) };
  vi.spyOn(IoAdapter.prototype, 'createIOServer').mockImplementation((_port, options) => new Server(options));
  const close = vi.spyOn(IoAdapter.prototype, 'close').mockResolvedValue();
  return { cluster, node, app, close };
}

function gatewayWith(handleDisconnect) {
  @WebSocketGateway()
  class Gateway {}
  return Object.assign(Gateway.prototype, { handleDisconnect }).constructor;
}

it('gives each server an adapter of its own, unless the gateway has one', () => {
  const { app } = createApplication();
  const adapter = new GwyhIoAdapter(app);
  const own = [undefined, { path: '/chat' }, {}, { adapter: new Server().adapter() }];
  const servers = own.map(options => adapter.createIOServer(0, options));
  expect(servers.map(io => io.sockets.adapter instanceof GwyhAdapter)).toEqual([true, true, true, false]);
});

it('takes an HTTP server in place of the application if it gets a node', () => {
  const { node } = createApplication();
  expect(new GwyhIoAdapter(new EventEmitter(), { node }).createIOServer(0).sockets.adapter).toBeInstanceOf(GwyhAdapter);
});

it('passes the options of this and later versions of Nest on', () => {
  const options = { gracefulShutdown: true, gracePeriod: 5_000, maxConcurrentMessages: 7, maxWaitingMessages: 8 };
  expect(new GwyhIoAdapter(createApplication().app, { ...options, closeTimeout: 1 })).toMatchObject(options);
});

it.each([{ requestTimeout: 1 }, { Key: 'a' }, { maxRecoveryBytes: 1 }])('refuses the option %j', options => {
  expect(() => new GwyhIoAdapter(createApplication().app, options)).toThrow(Object.keys(options)[0]);
});

it.each([
  [true, true, false],
  [true, false, true],
  [false, true, true],
])(
  'with forceCloseConnections %s and a shared HTTP server %s, closes that too: %s',
  async (isForced, isShared, closes) => {
    const { app, close } = createApplication();
    const adapter = Object.assign(new GwyhIoAdapter(app), { forceCloseConnections: isForced });
    await adapter.close({ httpServer: isShared ? app : {} });
    expect(close.mock.calls.map(([{ httpServer }]) => httpServer !== undefined)).toEqual([closes]);
  },
);

it.each([
  ['a method', 200, 200, 0],
  ['a property', 200, 200, 0],
  ['a method', 2_000, 500, 1],
])('waits for a handleDisconnect() that is %s and takes %i ms for %i ms', async (kind, hookMs, waitMs, warnings) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const hook = () => new Promise(resolve => setTimeout(resolve, hookMs, 'done'));
  const metatype = gatewayWith(kind === 'a method' ? hook : undefined);
  const instance = Object.assign(new metatype(), kind === 'a property' && { handleDisconnect: hook });
  const { cluster, app, close } = createApplication({ metatype, instance });
  const [, adapter] = [1, 2].map(() => new GwyhIoAdapter(app, { requestsTimeout: 500 }));
  const server = {};
  let result;
  // Nest resolves a request-scoped gateway first.
  close.mockImplementation(async () => void setImmediate(() => (result = instance.handleDisconnect({ server }))));
  const onClosed = vi.fn<(...args) => unknown>();
  void adapter.close(server).then(onClosed);
  for (let i = 0; i < 3; i++) await new Promise(resolve => setImmediate(resolve));
  await vi.advanceTimersByTimeAsync(waitMs - 1);
  expect(onClosed).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect([onClosed.mock.calls.length, vi.getTimerCount()]).toEqual([1, warnings]);
  const warning = expect.stringContaining('while 1 calls of handleDisconnect() are still running after 500 ms');
  expect(cluster.warnings).toEqual(Array(warnings).fill(warning));
  await vi.runAllTimersAsync();
  expect(await result).toBe('done');
});

const hook = (_client, result) => result;

it('wraps only the hooks of gateways, and keeps their results and metadata', async () => {
  Reflect.defineMetadata('filters', ['mine'], hook);
  class Service {}
  Service.prototype.handleDisconnect = hook;
  const [Gateway, Bare] = [gatewayWith(hook), gatewayWith(undefined)];
  const { app } = createApplication(
    {},
    { metatype: Service },
    { metatype: Bare },
    { metatype: Gateway, instance: null },
  );
  void new GwyhIoAdapter(app);
  const { handleDisconnect } = Gateway.prototype;
  expect([Service.prototype.handleDisconnect, Bare.prototype.handleDisconnect]).toEqual([hook, undefined]);
  expect(Reflect.getMetadata('filters', handleDisconnect)).toEqual(['mine']);
  expect([handleDisconnect({ server: {} }, 1), await handleDisconnect(undefined, Promise.resolve(2))]).toEqual([1, 2]);
  await expect(handleDisconnect({ server: {} }, Promise.reject(new Error('No.')))).rejects.toThrow('No.');
});
