import 'reflect-metadata';
import { Catch, Controller, Get, Inject, Param } from '@nestjs/common';
import { APP_FILTER, NestFactory } from '@nestjs/core';
import { MessagePattern } from '@nestjs/microservices';
import { lastValueFrom, throwError } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { GwyhClientProxy, GwyhModule } from '../../../lib/index.js';
import { moduleOf, startCluster } from '../../unit/nest/applications.js';
import { importExamples } from '../../slow/docs/import-examples.js';

const { registerFilters } = await importExamples('docs/guides/migrating.md');

/** The application's own filter. */
@Catch()
class CatchAllFilter {
  catch(error, host) {
    if (host.getType() === 'rpc') return throwError(() => error);
    host.switchToHttp().getResponse().status(500).json({ message: error.message });
  }
}

@Controller()
class Gateway {
  @Inject(GwyhClientProxy) client;

  @Get(':service/:pattern')
  ask(@Param('service') service, @Param('pattern') pattern) {
    return this.client.forService(service).send(pattern, {});
  }

  @MessagePattern('forward')
  forward() {
    return lastValueFrom(this.ask('absent', 'any'));
  }
}

async function startGateway(providers, ownFilters) {
  const imports = [GwyhModule.forRoot({ service: 'shop', requests: true, inheritAppConfig: true })];
  const { apps } = await startCluster(2, async () => {
    const app = await NestFactory.create(moduleOf({ imports, providers, controllers: [Gateway] }), { logger: false });
    registerFilters(app, ownFilters);
    return app;
  });
  await apps[0].listen(0, '127.0.0.1');
  return apps[0];
}

describe("the TCP guide's filter", () => {
  it.each([
    ['as the only filter', [], []],
    ['beside a filter that catches everything', [], [new CatchAllFilter()]],
    ['beside an APP_FILTER that catches everything', [{ provide: APP_FILTER, useClass: CatchAllFilter }], []],
  ])('answers 404 for an unknown pattern and 503 for an absent service, %s', async (_, providers, ownFilters) => {
    const url = await (await startGateway(providers, ownFilters)).getUrl();
    const get = async path => {
      const response = await fetch(`${url}/${path}`);
      return [response.status, (await response.json()).message];
    };
    expect(await Promise.all([get('shop/unknown'), get('absent/any')])).toEqual([
      [404, 'Not Found'],
      [503, 'Service Unavailable'],
    ]);
  });

  it("leaves the error of a message handler as Nest's default filter makes it", async () => {
    const client = (await startGateway([], [])).get(GwyhClientProxy);
    await expect(lastValueFrom(client.send('forward', {}))).rejects.toEqual({
      status: 'error',
      message: 'Internal server error',
    });
  });
});
