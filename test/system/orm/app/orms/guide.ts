import { AppModule } from '../products/app.module';
import { ProductsService } from '../products/products.service';
import { serve } from '../serve';

void serve({ imports: [AppModule] }, { products: ProductsService });
