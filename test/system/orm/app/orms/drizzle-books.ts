import { Inject, Injectable } from '@nestjs/common';
import { eq, relations } from 'drizzle-orm';
import { drizzle, type NodePgDatabase } from 'drizzle-orm/node-postgres';
import { integer, numeric, pgTable, text, timestamp } from 'drizzle-orm/pg-core';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCached, GwyhCacheModule, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { serveBooks } from '../books/serve-books';

const authors = pgTable('author', { id: integer().primaryKey(), name: text().notNull() });
const books = pgTable('book', {
  isbn: text().primaryKey(),
  title: text().notNull(),
  price: numeric(),
  published: timestamp({ withTimezone: true }),
  authorId: integer().notNull(),
});
const bookRelations = relations(books, ({ one }) => ({
  author: one(authors, { fields: [books.authorId], references: [authors.id] }),
}));
const schema = { authors, books, bookRelations };
type Database = NodePgDatabase<typeof schema>;

const cacheModule = GwyhCacheModule.forRoot({
  distribute: true,
  verify: 0.01,
});

@Injectable()
class BooksService {
  constructor(@Inject('DRIZZLE') private readonly db: Database) {}

  @GwyhCached({ key: (isbn: string) => `book:${isbn}` })
  async findOne(isbn: string, tx = this.db) {
    return (await tx.query.books.findFirst({ where: eq(books.isbn, isbn), with: { author: true } })) ?? null;
  }

  @GwyhInvalidates({ keys: (isbn: string) => [`book:${isbn}`] })
  async retitle(isbn: string, title: string, tx = this.db) {
    await tx.update(books).set({ title }).where(eq(books.isbn, isbn));
  }
}

serveBooks<Database, Database>({
  imports: [GwyhModule.forRoot({ service: 'books' }), cacheModule],
  providers: [BooksService, { provide: 'DRIZZLE', useFactory: () => drizzle({ connection: {}, schema }) }],
  books: BooksService,
  token: 'DRIZZLE',
  findUncached: (db, isbn) => db.query.books.findFirst({ where: eq(books.isbn, isbn), with: { author: true } }),
  transaction: (db, work) => db.transaction(work),
  forms: {
    'a row with its relation': { load: db => db.query.books.findFirst({ with: { author: true } }) },
    'joined rows': { load: db => db.select().from(books).innerJoin(authors, eq(books.authorId, authors.id)) },
  },
});
