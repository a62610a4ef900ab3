import { AsyncLocalStorage } from 'node:async_hooks';
import {
  Body,
  Controller,
  type DynamicModule,
  HttpException,
  Injectable,
  Param,
  Post,
  type Type,
} from '@nestjs/common';
import { type AbstractHttpAdapter, ModuleRef, NestFactory } from '@nestjs/core';
import { ExpressAdapter } from '@nestjs/platform-express';
import { GwyhNode } from 'nestjs-gwyh';
import { GwyhCache } from 'nestjs-gwyh/cache';

/** Runs a function as a background job. */
export const outsideHandlers = AsyncLocalStorage.snapshot();

/** Lets the test look into an instance, and hold its requests at a chosen point. */
@Injectable()
export class Probe {
  private readonly paused: (() => void)[] = [];

  constructor(
    private readonly cache: GwyhCache,
    private readonly node: GwyhNode,
  ) {}

  private get sent() {
    return this.cache['storage'].client.bus.totals.cache.invalidationsSent;
  }

  pause() {
    return new Promise<void>(resolve => this.paused.push(resolve));
  }

  resume() {
    for (const resolve of this.paused.splice(0)) resolve();
  }

  /** The confirmation does not overtake this instance's earlier invalidations. */
  settle() {
    return this.cache.invalidate('unused', { confirm: true });
  }

  state() {
    const { cache, node, paused, sent } = this;
    return { ...cache.stats(), sent, paused: paused.length, members: node.members().length };
  }
}

/** Starts the application. `POST /<service>/<method>` calls a method with the arguments in the body. */
export async function serve(
  root: Omit<DynamicModule, 'module'>,
  services: Record<string, Type>,
  adapter: AbstractHttpAdapter = new ExpressAdapter(),
) {
  @Controller()
  class CallsController {
    constructor(private readonly modules: ModuleRef) {}

    @Post(':service/:method')
    async call(@Param('service') name: string, @Param('method') method: string, @Body() args: unknown[]) {
      try {
        return { result: await this.modules.get(services[name] ?? Probe, { strict: false })[method](...args) };
      } catch (error) {
        throw new HttpException(String(error), 500);
      }
    }
  }
  class RootModule {}
  const providers = [Probe, ...(root.providers ?? [])];
  const controllers = [...(root.controllers ?? []), CallsController];
  const module = { ...root, module: RootModule, controllers, providers };
  const app = await NestFactory.create(module, adapter, { logger: ['warn', 'error'] });
  app.enableShutdownHooks();
  await app.listen(0, '127.0.0.1');
  process.once('disconnect', () => process.exit());
  process.send!({ url: await app.getUrl(), address: `127.0.0.1:${app.get(GwyhNode).address.port}` });
}
