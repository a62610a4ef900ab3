// A replica with a limit of 10. It sends its URL, and answers each message with its node's state.
import 'reflect-metadata';
import { Controller, Get } from '@nestjs/common';
import { APP_GUARD, NestFactory } from '@nestjs/core';
import { ThrottlerGuard, ThrottlerModule } from '@nestjs/throttler';
import { GwyhModule, GwyhNode } from 'nestjs-gwyh';
import { GwyhThrottlerStorage } from 'nestjs-gwyh/throttler';

class Shop {
  list() {}
}
Reflect.decorate([Controller()], Shop);
Reflect.decorate([Get()], Shop.prototype, 'list', Object.getOwnPropertyDescriptor(Shop.prototype, 'list'));

const throttling = ThrottlerModule.forRootAsync({
  inject: [GwyhNode],
  useFactory: node => ({
    throttlers: [{ ttl: 600_000, limit: 10 }],
    getTracker: request => request.query.caller,
    storage: new GwyhThrottlerStorage(node),
  }),
});

const app = await NestFactory.create(
  {
    module: class App {},
    imports: [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: process.argv.slice(2) }), throttling],
    controllers: [Shop],
    providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
  },
  { logger: ['error'] },
);
const server = await app.listen(0, '127.0.0.1');
server.keepAliveTimeout = 0;

const node = app.get(GwyhNode);
process.on('message', () => process.send({ members: node.members().length, sent: node.metrics().datagramsSent }));
process.on('disconnect', () => process.exit());
process.send({ url: await app.getUrl(), address: `127.0.0.1:${node.address.port}` });
