import { Injectable } from '@nestjs/common';
import { getConnectionToken, InjectModel, MongooseModule } from '@nestjs/mongoose';
import { type ClientSession, type Connection, Model, Schema, Types } from 'mongoose';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCached, GwyhCacheModule, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { serveBooks } from '../books/serve-books';

interface Book {
  isbn: string;
  title: string;
  price: Types.Decimal128;
  published: Date;
  author: { name: string; password?: string };
  genres: string[];
}

const schema = new Schema<Book>({
  isbn: String,
  title: String,
  price: Schema.Types.Decimal128,
  published: Date,
  author: { name: String, password: { type: String, select: false } },
  genres: [String],
});

const cacheModule = GwyhCacheModule.forRoot({
  distribute: true,
  classes: [Types.ObjectId, Types.Decimal128],
  verify: 0.01,
});

@Injectable()
class BooksService {
  constructor(@InjectModel('Book') private readonly books: Model<Book>) {}

  @GwyhCached({ key: (isbn: string) => `book:${isbn}` })
  findOne(isbn: string, session?: ClientSession) {
    return this.books.findOne({ isbn }, null, { session }).lean().exec();
  }

  @GwyhInvalidates({ keys: (isbn: string) => [`book:${isbn}`] })
  async retitle(isbn: string, title: string, session?: ClientSession) {
    await this.books.updateOne({ isbn }, { title }, { session });
  }
}

@Injectable()
class DocumentsService {
  constructor(@InjectModel('Book') private readonly books: Model<Book>) {}

  @GwyhCached({ key: (isbn: string) => `document:${isbn}`, copy: book => book?.$clone() ?? null, distribute: false })
  findDocument(isbn: string) {
    return this.books.findOne({ isbn }).exec();
  }

  /** Does not invalidate, so that it gets a copy. Returns the genres that another caller sees before the save. */
  async saveGenreOnCopy(isbn: string, genre: string) {
    const book = (await this.findDocument(isbn))!;
    book.genres.push(genre);
    const { genres } = (await this.findDocument(isbn))!;
    await book.save();
    return genres;
  }
}

serveBooks<Connection, ClientSession>({
  imports: [
    MongooseModule.forRoot(process.env.DATABASE_URL!),
    MongooseModule.forFeature([{ name: 'Book', schema }]),
    GwyhModule.forRoot({ service: 'books' }),
    cacheModule,
  ],
  providers: [BooksService, DocumentsService],
  books: BooksService,
  token: getConnectionToken(),
  findUncached: (connection, isbn) => connection.model('Book').findOne({ isbn }).lean().exec(),
  transaction: (connection, work) => connection.transaction(work),
  forms: {
    'a lean object': { load: connection => connection.model('Book').findOne().lean().exec() },
    'a document': { load: connection => connection.model('Book').findOne().exec(), remedy: book => book.toObject() },
    'a document without arrays': {
      load: connection => connection.model('Book').findOne().select('title').exec(),
      save: async (book, connection) => (await book.save(), await connection.model('Book').findOne()).title,
    },
  },
  services: { documents: DocumentsService },
});
