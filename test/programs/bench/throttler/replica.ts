/** A throttled Nest application on Express, in a process of its own. Its first message is its HTTP port. */
import 'reflect-metadata';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ThrottlerStorageRedisService } from '@nest-lab/throttler-storage-redis';
import { Controller, Get, Module } from '@nestjs/common';
import { APP_GUARD, NestFactory } from '@nestjs/core';
import { ThrottlerGuard, ThrottlerModule, type ThrottlerStorage } from '@nestjs/throttler';
import { GwyhThrottlerStorage } from '../../../../lib/adapters/throttler/index.js';
import { GwyhModule, GwyhNode } from '../../../../lib/index.js';
import { serveQuestions } from '../processes.js';

export interface ReplicaSetup {
  /** `memory` is the throttler's own storage, which shares nothing. */
  readonly storage: 'memory' | 'redis' | 'gwyh';
  /** The port of Redis, or of the first replica's node. */
  readonly port: number;
  readonly isFirst: boolean;
}

const { storage, port, isFirst } = JSON.parse(process.argv[2]!) as ReplicaSetup;
const isGwyh = storage === 'gwyh';

function createStorage(node: GwyhNode): ThrottlerStorage | undefined {
  if (isGwyh) return new GwyhThrottlerStorage(node);
  return storage === 'redis' ? new ThrottlerStorageRedisService({ host: '127.0.0.1', port }) : undefined;
}

@Controller()
class HelloController {
  @Get()
  hello(): string {
    return 'hello';
  }
}

@Module({
  imports: [
    ...(isGwyh ? [GwyhModule.forRoot({ bind: `127.0.0.1:${isFirst ? port : 0}`, peers: [`127.0.0.1:${port}`] })] : []),
    ThrottlerModule.forRootAsync({
      inject: isGwyh ? [GwyhNode] : [],
      useFactory: (node: GwyhNode) => ({
        throttlers: [{ ttl: 60_000, limit: 1_000 }],
        getTracker: request => request['headers']['x-caller'],
        storage: createStorage(node),
      }),
    }),
  ],
  controllers: [HelloController],
  providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
})
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: ['warn', 'error'] });
app.enableShutdownHooks();
const server = (await app.listen(0, '127.0.0.1')) as Server;
// The connections must outlast the other contenders' turns.
server.keepAliveTimeout = 0;

/** Answers any question with whether the replica is connected. */
serveQuestions((server.address() as AddressInfo).port, () => !isGwyh || app.get(GwyhNode).members().length === 2);
