import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Inject, Module } from '@nestjs/common';
import { ConfigModule } from '@nestjs/config';
import { NestFactory } from '@nestjs/core';
import { MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { expect, it, onTestFinished } from 'vitest';
import { gwyh, GwyhClientProxy } from '../../../lib/index.js';
import { transpile } from '../../support/transpile.js';
import { handler, moduleOf, startCluster } from '../../unit/nest/applications.js';
import { parsePages, ROOT } from '../../repository/docs/pages.js';

const validate = ({ GWYH_KEYS, GWYH_PEERS }) => ({ GWYH_KEYS, GWYH_PEERS });

it("the migration page's module starts an application with feature modules and a validating ConfigModule", async () => {
  const directory = mkdtempSync(join(ROOT, 'dist/migration-'));
  const environment = { ...process.env };
  onTestFinished(() => {
    rmSync(directory, { recursive: true });
    // ConfigModule copies what it has validated.
    for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  });
  const [, nodes] = [...(await parsePages())].find(([page]) => page.endsWith('migrating.md'));
  const { value } = nodes.find(node => node.lang === 'ts' && node.value.includes('class GossipModule'));
  writeFileSync(join(directory, 'source.ts'), value.replace("'nestjs-gwyh'", "'../../lib/index.js'"));
  transpile(join(directory, 'source.ts'), join(directory, 'module.js'));
  const { GossipModule } = await import(join(directory, 'module.js'));
  const envFilePath = join(directory, '.env');
  writeFileSync(envFilePath, `GWYH_KEYS=hex:${'5c'.repeat(32)}\nGWYH_PEERS=127.0.0.1:6969\n`);

  class Orders {
    @Inject('ORDERS') named;
    @Inject(GwyhClientProxy) decorated;
  }
  @Module({ providers: [Orders], controllers: [handler(MessagePattern('orders.*'), data => data)] })
  class OrdersModule {}

  const cluster = await startCluster(1, async () => {
    const imports = [ConfigModule.forRoot({ envFilePath, validate }), GossipModule, OrdersModule];
    const options = { ...gwyh, logger: false, abortOnError: false };
    const app = await NestFactory.createMicroservice(moduleOf({ imports }), options);
    app.useGlobalPipes({ transform: data => (data === 'raw' ? 'validated' : data) });
    await app.listen();
    return app;
  });
  const { named, decorated } = cluster.apps[0].get(Orders);
  for (const client of [named, decorated]) {
    expect(await lastValueFrom(client.send('orders.create', 'raw'))).toBe('validated');
    expect(await lastValueFrom(client.send('orders.create', new Date(0)))).toBe('1970-01-01T00:00:00.000Z');
  }
});
