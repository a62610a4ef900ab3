import { Module } from '@nestjs/common';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCacheModule } from 'nestjs-gwyh/cache';
import { Prisma } from '../../generated/client';
import { BooksService } from './books.service';
import { PrismaService } from './prisma.service';

@Module({
  imports: [
    GwyhModule.forRoot({ service: 'books' }),
    GwyhCacheModule.forRoot({
      distribute: true,
      classes: [Prisma.Decimal],
      verify: 0.01,
    }),
  ],
  providers: [PrismaService, BooksService],
})
export class AppModule {}
