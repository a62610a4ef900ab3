import { AppModule } from '../books/prisma/app.module';
import { BooksService } from '../books/prisma/books.service';
import { PrismaService } from '../books/prisma/prisma.service';
import { serveBooks } from '../books/serve-books';

serveBooks({
  imports: [AppModule],
  books: BooksService,
  token: PrismaService,
  findUncached: (prisma, isbn) =>
    prisma.book.findUnique({ where: { isbn }, include: { author: { omit: { password: true } } } }),
  transaction: (prisma, work) => prisma.$transaction(work, { timeout: 60_000 }),
  forms: {
    'a row with a Decimal': { load: prisma => prisma.book.findFirst({ include: { author: true } }) },
    'a row with a computed field': {
      load: prisma =>
        prisma
          .$extends({ result: { book: { label: { needs: { title: true }, compute: book => `"${book.title}"` } } } })
          .book.findFirst(),
      remedy: row => ({ ...row }),
    },
  },
});
