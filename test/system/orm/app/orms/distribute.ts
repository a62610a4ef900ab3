import { ClassSerializerInterceptor, Injectable } from '@nestjs/common';
import { APP_INTERCEPTOR } from '@nestjs/core';
import { TypeOrmModule } from '@nestjs/typeorm';
import { Exclude } from 'class-transformer';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCached, GwyhCacheModule } from 'nestjs-gwyh/cache';
import { Column, DataSource } from 'typeorm';
import { Product } from '../products/product.entity';
import { ProductsService } from '../products/products.service';
import { serve } from '../serve';

// The guide's entity gets a column that no response may show.
Column('integer')(Product.prototype, 'cost');
Exclude()(Product.prototype, 'cost');

const revive = (plain: object) => Object.assign(new Product(), plain);

@Injectable()
class DistributedProducts extends ProductsService {
  @GwyhCached({ key: 'products', revive: (rows: object[]) => rows.map(revive) })
  override findAll() {
    return super.findAll();
  }

  @GwyhCached({ key: (id: number) => `product:${id}`, revive })
  override findOne(id: number) {
    return super.findOne(id);
  }

  async findCost(id: number) {
    return Reflect.get(await this.findOne(id), 'cost');
  }
}

void serve(
  {
    imports: [
      TypeOrmModule.forRoot({ type: 'postgres', autoLoadEntities: true }),
      TypeOrmModule.forFeature([Product]),
      GwyhModule.forRoot({ service: 'shop' }),
      GwyhCacheModule.forRoot({ transactions: [DataSource], distribute: true }),
    ],
    providers: [DistributedProducts, { provide: APP_INTERCEPTOR, useClass: ClassSerializerInterceptor }],
  },
  { products: DistributedProducts },
);
