// An application that uses only the cache. Each request is a write. It reports its address like the sample application.
import { NestFactory } from '@nestjs/core';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCache, GwyhCacheModule } from 'nestjs-gwyh/cache';

const imports = [GwyhModule.forRoot(), GwyhCacheModule.forRoot()];
const app = await NestFactory.create({ module: class AppModule {}, imports });
const cache = app.get(GwyhCache);
let version = 0;
app.use(async (_request, response) => {
  await cache.wrap('version', () => version);
  version++;
  await cache.invalidate('version');
  response.json(await cache.wrap('version', () => version));
});
app.enableShutdownHooks();
await app.listen(0, '127.0.0.1');
process.send({ listening: await app.getUrl() });
