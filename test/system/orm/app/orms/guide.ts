import { TypeOrmModule } from '@nestjs/typeorm';
import { Bursts } from '../orders/bursts';
import { Order, Rate } from '../orders/entities';
import { OrdersService } from '../orders/orders.service';
import { AppModule } from '../products/app.module';
import { ProductsService } from '../products/products.service';
import { serve } from '../serve';

void serve(
  { imports: [AppModule, TypeOrmModule.forFeature([Order, Rate])], providers: [Bursts, OrdersService] },
  { products: ProductsService, bursts: Bursts },
);
