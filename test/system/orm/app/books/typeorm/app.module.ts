import { Module } from '@nestjs/common';
import { TypeOrmModule } from '@nestjs/typeorm';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCacheModule } from 'nestjs-gwyh/cache';
import { BooksService } from './books.service';
import { Author, Book, Chapter } from './entities';

@Module({
  imports: [
    TypeOrmModule.forRoot({ type: 'postgres', url: process.env.DATABASE_URL, autoLoadEntities: true }),
    TypeOrmModule.forFeature([Author, Book, Chapter]),
    GwyhModule.forRoot({ service: 'books' }),
    GwyhCacheModule.forRoot({
      distribute: true,
      classes: [Author, Book, Chapter],
      verify: 0.01,
    }),
  ],
  providers: [BooksService],
})
export class AppModule {}
