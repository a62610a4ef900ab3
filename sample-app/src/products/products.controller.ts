import { Body, Controller, Get, Param, Put } from '@nestjs/common';
import { PriceLabels } from './price-labels.js';
import { ProductChangePipe } from './product-change.pipe.js';
import { ProductIdPipe } from './product-id.pipe.js';
import type { LabelView, Product, ProductChange, ProductView } from './product.js';
import { ProductsService } from './products.service.js';

/** The catalogue over HTTP: every instance serves all products. */
@Controller('products')
export class ProductsController {
  constructor(
    private readonly products: ProductsService,
    private readonly labels: PriceLabels,
  ) {}

  @Get(':id')
  find(@Param('id', ProductIdPipe) id: string): Promise<ProductView> {
    return this.products.find(id);
  }

  @Get(':id/label')
  label(@Param('id', ProductIdPipe) id: string): Promise<LabelView> {
    return this.labels.find(id);
  }

  @Put(':id')
  change(@Param('id', ProductIdPipe) id: string, @Body(ProductChangePipe) change: ProductChange): Promise<Product> {
    return this.products.change(id, change);
  }
}
