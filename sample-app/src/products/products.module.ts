import { Module } from '@nestjs/common';
import { InvalidationLog } from './invalidation-log.js';
import { InvalidationsController } from './invalidations.controller.js';
import { PageController } from './page.controller.js';
import { PriceLabels } from './price-labels.js';
import { ProductStore } from './product-store.js';
import { ProductsController } from './products.controller.js';
import { ProductsGateway } from './products.gateway.js';
import { ProductsService } from './products.service.js';

@Module({
  controllers: [ProductsController, InvalidationsController, PageController],
  providers: [ProductsService, ProductsGateway, ProductStore, PriceLabels, InvalidationLog],
})
export class ProductsModule {}
