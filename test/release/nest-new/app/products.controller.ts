import { AsyncLocalStorage } from 'node:async_hooks';
import { Controller, Get, Param, ParseIntPipe, Post, Put, Query } from '@nestjs/common';
import { GwyhCache } from 'nestjs-gwyh/cache';
import { DataSource } from 'typeorm';
import { Product } from './product.entity.js';
import { ProductsService } from './products.service.js';

const runOutsideRequest = AsyncLocalStorage.snapshot();

@Controller('products')
export class ProductsController {
  constructor(
    private readonly products: ProductsService,
    private readonly database: DataSource,
    private readonly cache: GwyhCache,
  ) {}

  @Post()
  create(@Query('name') name: string) {
    return this.products.create(name);
  }

  @Get(':id')
  async findName(@Param('id', ParseIntPipe) id: number) {
    return (await this.products.findOne(id)).name;
  }

  @Put(':id')
  update(@Param('id', ParseIntPipe) id: number, @Query('name') name: string) {
    return this.products.update(id, name);
  }

  /** Returns the name that other code reads between the invalidation and the commit. */
  @Put(':id/in-transaction')
  updateInTransaction(@Param('id', ParseIntPipe) id: number, @Query('name') name: string) {
    return this.database.transaction(async manager => {
      await manager.update(Product, id, { name });
      await this.cache.invalidate(`product:${id}`);
      return runOutsideRequest(() => this.findName(id));
    });
  }
}
