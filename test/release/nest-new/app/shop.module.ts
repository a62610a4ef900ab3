import { Module } from '@nestjs/common';
import { TypeOrmModule } from '@nestjs/typeorm';
import { MessagesController } from './messages.controller.js';
import { Product } from './product.entity.js';
import { ProductsController } from './products.controller.js';
import { ProductsService } from './products.service.js';

@Module({
  imports: [
    TypeOrmModule.forRoot({ type: 'postgres', autoLoadEntities: true, synchronize: true }),
    TypeOrmModule.forFeature([Product]),
  ],
  controllers: [MessagesController, ProductsController],
  providers: [ProductsService],
})
export class ShopModule {}
