import { Test } from '@nestjs/testing';
import { getRepositoryToken } from '@nestjs/typeorm';
import { Product } from './product.entity';
import { ProductsService } from './products.service';

it('update() renames a product', async () => {
  const repository = {
    findOneByOrFail: async () => ({ id: 1, name: 'Tea' }),
    save: async (product: Product) => product,
  };
  const module = await Test.createTestingModule({
    providers: [ProductsService, { provide: getRepositoryToken(Product), useValue: repository }],
  }).compile();

  expect(await module.get(ProductsService).update(1, 'Coffee')).toEqual({ id: 1, name: 'Coffee' });
});
