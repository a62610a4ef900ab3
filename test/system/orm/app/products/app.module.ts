import { Module } from '@nestjs/common';
import { TypeOrmModule } from '@nestjs/typeorm';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCacheModule } from 'nestjs-gwyh/cache';
import { Product } from './product.entity';
import { ProductsService } from './products.service';

@Module({
  imports: [
    TypeOrmModule.forRoot({ type: 'postgres', url: process.env.DATABASE_URL, autoLoadEntities: true }),
    TypeOrmModule.forFeature([Product]),
    GwyhModule.forRoot(),
    GwyhCacheModule.forRoot(),
  ],
  providers: [ProductsService],
})
export class AppModule {}
