import { Injectable } from '@nestjs/common';
import { InjectModel, MongooseModule } from '@nestjs/mongoose';
import { type ClientSession, Model, Schema } from 'mongoose';
import { serveShop, Store } from '../manual';

interface Product {
  _id: number;
  stock: number;
  locks: number;
}

const schema = new Schema<Product>({ _id: Number, stock: Number, locks: Number });

const optionsOf = (isStrict: boolean) => (isStrict ? { readConcern: { level: 'snapshot' as const } } : {});

@Injectable()
class MongooseStore extends Store<ClientSession> {
  constructor(@InjectModel('Product') private readonly products: Model<Product>) {
    super();
  }

  /** Always a helper, since it awaits the session. */
  async begin(isStrict: boolean) {
    const session = await this.products.startSession();
    session.startTransaction(optionsOf(isStrict));
    return session;
  }

  /** The end of a session aborts its transaction. */
  async end(session: ClientSession, commits: boolean) {
    if (commits) await session.commitTransaction();
    await session.endSession();
  }

  async withCallback<Result>(work: (session: ClientSession) => Promise<Result>, isStrict: boolean) {
    const session = await this.products.db.startSession();
    return session.withTransaction(work, optionsOf(isStrict)).finally(() => session.endSession());
  }

  async undo() {}

  create(id: number, stock: number) {
    return this.products.create({ _id: id, stock });
  }

  lock(id: number, session: ClientSession) {
    return this.products.updateOne({ _id: id }, { $inc: { locks: 1 } }, { session }).exec();
  }

  async read(id: number, session?: ClientSession) {
    return (await this.products.findById(id, null, { session }).orFail()).stock;
  }

  write(id: number, stock: number, session?: ClientSession) {
    return this.products.updateOne({ _id: id }, { stock }, { session }).exec();
  }
}

serveShop(MongooseStore, {
  imports: [
    MongooseModule.forRoot(process.env.DATABASE_URL!),
    MongooseModule.forFeature([{ name: 'Product', schema }]),
  ],
});
