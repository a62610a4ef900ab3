import { Injectable } from '@nestjs/common';
import { InjectModel, SequelizeModule } from '@nestjs/sequelize';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCached, GwyhCacheModule, GwyhInvalidates } from 'nestjs-gwyh/cache';
import type { Transaction } from 'sequelize';
import { BelongsTo, Column, DataType, Model, Sequelize, Table } from 'sequelize-typescript';
import { serveBooks } from '../books/serve-books';

@Table({ tableName: 'author', timestamps: false })
class Author extends Model {
  @Column declare name: string;
}

@Table({ tableName: 'book', timestamps: false })
class Book extends Model {
  @Column({ primaryKey: true }) declare isbn: string;
  @Column declare title: string;
  @Column(DataType.DECIMAL) declare price: string;
  @Column declare published: Date;
  @BelongsTo(() => Author, 'authorId') declare author: Author;
}

const cacheModule = GwyhCacheModule.forRoot({
  distribute: true,
  verify: 0.01,
});

@Injectable()
class BooksService {
  constructor(@InjectModel(Book) private readonly books: typeof Book) {}

  @GwyhCached({ key: (isbn: string) => `book:${isbn}` })
  async findOne(isbn: string, transaction?: Transaction) {
    return (await this.books.findByPk(isbn, { include: Author, transaction }))?.toJSON() ?? null;
  }

  @GwyhInvalidates({ keys: (isbn: string) => [`book:${isbn}`] })
  async retitle(isbn: string, title: string, transaction?: Transaction) {
    await this.books.update({ title }, { where: { isbn }, transaction });
  }
}

serveBooks<Sequelize, Transaction>({
  imports: [
    SequelizeModule.forRoot({
      dialect: 'postgres',
      host: process.env.PGHOST,
      models: [Author, Book],
      logging: false,
    }),
    SequelizeModule.forFeature([Book]),
    GwyhModule.forRoot({ service: 'books' }),
    cacheModule,
  ],
  providers: [BooksService],
  books: BooksService,
  token: Sequelize,
  findUncached: (_sequelize, isbn) => Book.findByPk(isbn, { include: Author }),
  transaction: (sequelize, work) => sequelize.transaction(work),
  forms: {
    'an instance': { load: () => Book.findOne(), save: async book => (await (await book.save()).reload()).title },
    'an instance with include': { load: () => Book.findOne({ include: Author }), remedy: book => book.toJSON() },
  },
});
