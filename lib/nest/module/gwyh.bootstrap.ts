import type { AsyncMicroserviceOptions } from '@nestjs/microservices';
import { GwyhServer } from '../server/gwyh.server.js';

/**
 * Options for explicit bootstrapping: `NestFactory.createMicroservice(AppModule, gwyh)` or
 * `app.connectMicroservice(gwyh, { inheritAppConfig: true })`. Importing `GwyhModule` is enough otherwise.
 *
 * @publicApi
 */
export const gwyh: AsyncMicroserviceOptions = {
  inject: [GwyhServer],
  useFactory: (strategy: GwyhServer) => ({ strategy }),
};
