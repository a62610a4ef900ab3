/** A replica of a Nest service with the shared store, a rate limit, the cache and an event handler. */
import 'reflect-metadata';
import { json } from 'node:stream/consumers';
import { getHeapSnapshot, writeHeapSnapshot } from 'node:v8';
import { type Cache, CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Body, Controller, Delete, Get, Inject, Module, Param, Put, UseGuards } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { ThrottlerGuard, ThrottlerModule } from '@nestjs/throttler';
import { GwyhClientProxy, GwyhModule, GwyhNode } from 'nestjs-gwyh';
import { GwyhCached, GwyhCacheModule, GwyhInvalidates, GwyhKeyvStore } from 'nestjs-gwyh/cache';
import { GwyhThrottlerStorage } from 'nestjs-gwyh/throttler';
import { serve } from '../../support/processes/commands.js';

export interface ServiceOptions {
  readonly port: number;
  readonly seedPorts: readonly number[];
  readonly ttlMs: number;
  readonly limit: number;
}

/** Each node is a run of numbers, one for each field. */
interface HeapSnapshot {
  readonly snapshot: { readonly meta: { readonly node_fields: string[]; readonly node_types: string[][] } };
  readonly nodes: number[];
}

@Controller()
class ShopController {
  constructor(
    @Inject(CACHE_MANAGER) private readonly store: Cache,
    private readonly client: GwyhClientProxy,
  ) {}

  @Get('sessions/:id')
  async session(@Param('id') id: string) {
    return (await this.store.get(`session:${id}`)) ?? {};
  }

  @Put('sessions/:id')
  async logIn(@Param('id') id: string, @Body() session: object) {
    await this.store.set(`session:${id}`, session);
  }

  @Delete('sessions/:id')
  async logOut(@Param('id') id: string) {
    await this.store.del(`session:${id}`);
  }

  @Get('pages/:id')
  async page(@Param('id') id: string) {
    return { length: (await this.store.wrap(`page:${id}`, async () => id.repeat(2_000))).length };
  }

  @Get('limited/:caller')
  @UseGuards(ThrottlerGuard)
  limited() {}

  @Get('products/:id')
  @GwyhCached({ key: (id: string) => `product:${id}`, ttlMs: 60_000 })
  async product(@Param('id') id: string) {
    return { id, updatedAt: new Date() };
  }

  @Put('products/:id')
  @GwyhInvalidates({ keys: (id: string) => [`product:${id}`] })
  async change(@Param('id') id: string) {
    this.client.emit('product.changed', { id });
  }

  @EventPattern('product.changed')
  changed() {}
}

const commands = {
  /** Returns the URL. */
  async start({ port, seedPorts, ttlMs, limit }: ServiceOptions): Promise<string> {
    const peers = seedPorts.map(seed => `127.0.0.1:${seed}`);
    @Module({
      imports: [
        GwyhModule.forRoot({ service: 'shop', bind: `127.0.0.1:${port}`, peers }),
        GwyhCacheModule.forRoot(),
        CacheModule.registerAsync({
          inject: [GwyhNode],
          useFactory: (node: GwyhNode) => ({ stores: [new GwyhKeyvStore(node)], ttl: ttlMs }),
        }),
        ThrottlerModule.forRootAsync({
          inject: [GwyhNode],
          useFactory: (node: GwyhNode) => ({
            throttlers: [{ ttl: ttlMs, limit }],
            getTracker: request => request.params.caller,
            storage: new GwyhThrottlerStorage(node),
          }),
        }),
      ],
      controllers: [ShopController],
    })
    class ShopModule {}
    // Standard output is for the result.
    const app = await NestFactory.create(ShopModule, { logger: { log() {}, warn() {}, error: console.error } });
    app.enableShutdownHooks();
    const server = await app.listen(0, '127.0.0.1');
    server.keepAliveTimeout = 0;
    return app.getUrl();
  },

  /** What survives a collection, in bytes, without the code that V8 compiles for each rare path. */
  async retainedBytes(): Promise<number> {
    const { snapshot, nodes } = (await json(getHeapSnapshot())) as HeapSnapshot;
    const { node_fields: fields, node_types: types } = snapshot.meta;
    const [type, size] = [fields.indexOf('type'), fields.indexOf('self_size')];
    const code = types[type]!.indexOf('code');
    let bytes = 0;
    for (let node = 0; node < nodes.length; node += fields.length) {
      if (nodes[node + type] !== code) bytes += nodes[node + size]!;
    }
    return bytes;
  },

  writeHeapSnapshot,
};
export type ServiceHost = typeof commands;

serve(commands);
