// All three services, with the options of the production checklist. The manual supplies main.ts and two controllers.
import { Module, type Type } from '@nestjs/common';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCacheModule } from 'nestjs-gwyh/cache';
import { BillingController } from './billing.controller.js';
import { GatewayController } from './gateway.controller.js';
import { HealthController } from './health.controller.js';
import { LossesService } from './losses.service.js';
import { MetricsController } from './metrics.controller.js';
import { OrdersController } from './orders.controller.js';
import { PricesService } from './prices.service.js';

const SERVICES: Record<string, Type> = {
  gateway: GatewayController,
  orders: OrdersController,
  billing: BillingController,
};

// A forgotten timer. Without `useProcessExit`, it holds the pod until the kill.
setInterval(() => {}, 60_000);

@Module({
  imports: [
    GwyhModule.forRoot({ requests: true, expectedGroups: { billing: ['invoice.due'] } }),
    GwyhCacheModule.forRoot({
      ttlMs: '5m',
      verify: 0.01,
      distribute: true,
      distributeAcrossZones: true,
    }),
  ],
  controllers: [HealthController, MetricsController, SERVICES[process.env.GWYH_SERVICE!]],
  providers: [LossesService, PricesService],
})
export class AppModule {}
