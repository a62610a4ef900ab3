import { Injectable } from '@nestjs/common';
import { InjectRepository } from '@nestjs/typeorm';
import { GwyhCached, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { Repository } from 'typeorm';
import { Product } from './product.entity';

@Injectable()
export class ProductsService {
  constructor(@InjectRepository(Product) private readonly products: Repository<Product>) {}

  @GwyhCached({ key: 'products' })
  findAll() {
    return this.products.find();
  }

  @GwyhCached({ key: (id: number) => `product:${id}` })
  findOne(id: number) {
    return this.products.findOneByOrFail({ id });
  }

  @GwyhInvalidates({ keys: ['products'] })
  create(name: string) {
    return this.products.save({ name });
  }

  @GwyhInvalidates({ keys: (id: number) => [`product:${id}`, 'products'] })
  async update(id: number, name: string) {
    const product = await this.findOne(id); // from the database, because this method invalidates the key
    product.name = name;
    return this.products.save(product);
  }

  @GwyhInvalidates({ keys: (id: number) => [`product:${id}`, 'products'] })
  async remove(id: number) {
    await this.products.delete(id);
  }
}
