import { Injectable } from '@nestjs/common';
import { GwyhCached, GwyhInvalidates } from 'nestjs-gwyh/cache';
import type { Book, Prisma } from '../../generated/client';
import { PrismaService } from './prisma.service';

@Injectable()
export class BooksService {
  constructor(private readonly prisma: PrismaService) {}

  @GwyhCached({
    key: (isbn: string) => `book:${isbn}`,
    tags: (book: Book | null) => (book ? [`author:${book.authorId}`] : []), // gets the result
  })
  async findOne(isbn: string, tx: Prisma.TransactionClient = this.prisma) {
    return tx.book.findUnique({ where: { isbn }, include: { author: { omit: { password: true } } } });
  }

  @GwyhInvalidates({ keys: (isbn: string) => [`book:${isbn}`] })
  async retitle(isbn: string, title: string, tx: Prisma.TransactionClient = this.prisma) {
    await tx.book.update({ where: { isbn }, data: { title } });
  }

  @GwyhInvalidates({ tags: (id: number) => [`author:${id}`] }) // gets the arguments
  async renameAuthor(id: number, name: string, tx: Prisma.TransactionClient = this.prisma) {
    await tx.author.update({ where: { id }, data: { name } });
  }

  correct(isbn: string, title: string, authorName: string) {
    return this.prisma.$transaction(async tx => {
      await this.retitle(isbn, title, tx);
      const book = await this.findOne(isbn, tx);
      if (book) await this.renameAuthor(book.authorId, authorName, tx);
    });
  }
}
