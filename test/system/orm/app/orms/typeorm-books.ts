import { ClassSerializerInterceptor, Injectable } from '@nestjs/common';
import { APP_INTERCEPTOR } from '@nestjs/core';
import { TypeOrmModule } from '@nestjs/typeorm';
import { Exclude, instanceToPlain } from 'class-transformer';
import { GwyhCached } from 'nestjs-gwyh/cache';
import { Column, DataSource, Entity, ManyToOne, PrimaryColumn } from 'typeorm';
import { serveBooks } from '../books/serve-books';
import { AppModule } from '../books/typeorm/app.module';
import { BooksService } from '../books/typeorm/books.service';
import { Book } from '../books/typeorm/entities';
import { Product } from '../products/product.entity';
import { ProductsService } from '../products/products.service';

// The guide's entity gets a column that no response may show.
Column('integer')(Product.prototype, 'cost');
Exclude()(Product.prototype, 'cost');

@Entity('chapter')
class LazyChapter {
  @PrimaryColumn()
  id!: number;

  @ManyToOne(() => Book)
  book!: Promise<Book>;
}

const revive = (plain: object) => Object.assign(new Product(), plain);

/** `Product` is not among the cache's `classes`. `verify` is off, because the scenarios count loads. */
@Injectable()
class RevivedProducts extends ProductsService {
  @GwyhCached({ key: 'products', revive: (rows: object[]) => rows.map(revive), verify: 0 })
  override findAll() {
    return super.findAll();
  }

  @GwyhCached({ key: (id: number) => `product:${id}`, revive, verify: 0 })
  override findOne(id: number) {
    return super.findOne(id);
  }

  async findCost(id: number) {
    return Reflect.get(await this.findOne(id), 'cost');
  }
}

serveBooks({
  imports: [AppModule, TypeOrmModule.forFeature([Product, LazyChapter])],
  providers: [RevivedProducts, { provide: APP_INTERCEPTOR, useClass: ClassSerializerInterceptor }],
  books: BooksService,
  token: DataSource,
  findUncached: ({ manager }, isbn) =>
    manager.findOne(Book, { where: { isbn }, relations: { author: true, chapters: true } }),
  transaction: (dataSource, work) => dataSource.transaction(work),
  forms: {
    'an entity with its relations': {
      load: ({ manager }) => manager.findOne(Book, { where: {}, relations: { author: true, chapters: true } }),
      save: async (book, { manager }) => (await manager.save(book), await manager.findOneByOrFail(Book, {})).title,
    },
    'an entity with a lazy relation': {
      load: ({ manager }) => manager.findOneBy(LazyChapter, { id: 1 }),
      remedy: chapter => instanceToPlain(chapter),
    },
  },
  services: { products: RevivedProducts },
});
