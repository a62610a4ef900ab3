import { MikroOrmModule } from '@mikro-orm/nestjs';
import { EntityManager, EntitySchema, PostgreSqlDriver, wrap } from '@mikro-orm/postgresql';
import { Injectable } from '@nestjs/common';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCached, GwyhCacheModule, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { serveBooks } from '../books/serve-books';

class Author {
  id!: number;
  name!: string;
  password!: string;
}

class Book {
  isbn!: string;
  title!: string;
  price!: string;
  published!: Date;
  author!: Author;
}

const entities = [
  new EntitySchema({
    class: Author,
    properties: {
      id: { type: 'integer', primary: true },
      name: { type: 'text' },
      password: { type: 'text', hidden: true },
    },
  }),
  new EntitySchema({
    class: Book,
    properties: {
      isbn: { type: 'text', primary: true },
      title: { type: 'text' },
      price: { type: 'decimal' },
      published: { type: 'datetime' },
      author: { kind: 'm:1', entity: () => Author, fieldName: 'authorId' },
    },
  }),
];

const cacheModule = GwyhCacheModule.forRoot({
  distribute: true,
  verify: 0.01,
});

@Injectable()
class BooksService {
  constructor(private readonly em: EntityManager) {}

  @GwyhCached({ key: (isbn: string) => `book:${isbn}` })
  async findOne(isbn: string) {
    const book = await this.em.findOne(Book, { isbn }, { populate: ['author'], disableIdentityMap: true });
    return book && wrap(book).toObject();
  }

  @GwyhInvalidates({ keys: (isbn: string) => [`book:${isbn}`] })
  async retitle(isbn: string, title: string) {
    const book = await this.em.findOneOrFail(Book, { isbn });
    book.title = title;
    await this.em.flush();
  }
}

const { PGHOST: host, PGUSER: user, PGDATABASE: dbName } = process.env;

serveBooks<EntityManager, unknown>({
  imports: [
    MikroOrmModule.forRoot({ driver: PostgreSqlDriver, host, user, dbName, entities }),
    GwyhModule.forRoot({ service: 'books' }),
    cacheModule,
  ],
  providers: [BooksService],
  books: BooksService,
  token: EntityManager,
  findUncached: (em, isbn) => em.findOne(Book, { isbn }, { populate: ['author'] }),
  transaction: (em, work) => em.transactional(work),
  forms: {
    'an entity': {
      load: em => em.fork().findOne(Book, { isbn: '978' }, { populate: ['author'] }),
      remedy: book => wrap(book).toObject(),
    },
    'an entity without relations': {
      load: em => em.fork().findOne(Author, { id: 1 }, { disableIdentityMap: true }),
      remedy: author => wrap(author).toObject(),
    },
  },
});
