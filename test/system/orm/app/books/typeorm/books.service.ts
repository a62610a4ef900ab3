import { Injectable } from '@nestjs/common';
import { GwyhCached, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { DataSource } from 'typeorm';
import { Author, Book } from './entities';

@Injectable()
export class BooksService {
  constructor(private readonly dataSource: DataSource) {}

  @GwyhCached({
    key: (isbn: string) => `book:${isbn}`,
    tags: (book: Book | null) => (book ? [`author:${book.author.id}`] : []), // gets the result
  })
  findOne(isbn: string, manager = this.dataSource.manager) {
    return manager.findOne(Book, { where: { isbn }, relations: { author: true, chapters: true } });
  }

  @GwyhInvalidates({ keys: (isbn: string) => [`book:${isbn}`] })
  async retitle(isbn: string, title: string, manager = this.dataSource.manager) {
    await manager.update(Book, { isbn }, { title });
  }

  @GwyhInvalidates({ tags: (id: number) => [`author:${id}`] }) // gets the arguments
  async renameAuthor(id: number, name: string, manager = this.dataSource.manager) {
    await manager.update(Author, { id }, { name });
  }

  correct(isbn: string, title: string, authorName: string) {
    return this.dataSource.transaction(async manager => {
      await this.retitle(isbn, title, manager);
      const book = await this.findOne(isbn, manager);
      if (book) await this.renameAuthor(book.author.id, authorName, manager);
    });
  }
}
