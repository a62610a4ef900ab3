// Serves the example in the working directory on the given port. A message makes it call the example's invalidate().
import { pathToFileURL } from 'node:url';
import { NestFactory } from '@nestjs/core';
import { GwyhNode } from 'nestjs-gwyh';

const { AppModule, CacheController } = await import(pathToFileURL('app.js'));
const app = await NestFactory.create(AppModule);
await app.listen(process.argv[2]);
await app.get(GwyhNode).ready({ timeoutMs: '60s' });
process.on('message', key => app.get(CacheController).invalidate(key));
console.log('Joined');
