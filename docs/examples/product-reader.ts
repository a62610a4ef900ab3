import { Injectable } from '@nestjs/common';
import DataLoader from 'dataloader';
import { GwyhCache } from 'nestjs-gwyh/cache';

type Product = { id: number; name: string };
/** The pool or a transaction, such as TypeORM's EntityManager. */
type Database = { query(sql: string, parameters: unknown[]): Promise<Product[]> };

const BATCHING = { cache: false, batchScheduleFn: (send: () => void) => void setTimeout(send, 10) };

@Injectable()
export class ProductReader {
  private readonly loaders = new WeakMap<Database, DataLoader<number, Product | null>>();

  constructor(private readonly cache: GwyhCache) {}

  findOne(db: Database, id: number) {
    return this.cache.wrap(`product:${id}`, () => this.loaderFor(db).load(id));
  }

  findMany(db: Database, ids: number[]) {
    return Promise.all(ids.map(id => this.findOne(db, id)));
  }

  private loaderFor(db: Database) {
    const loader = this.loaders.get(db) ?? new DataLoader(ids => selectProducts(db, ids), BATCHING);
    this.loaders.set(db, loader);
    return loader;
  }
}

async function selectProducts(db: Database, ids: readonly number[]) {
  const rows = await db.query('SELECT id, name FROM product WHERE id = ANY($1)', [ids]);
  const byId = new Map(rows.map(row => [row.id, row]));
  // A write method may modify its row, so it must not share one with a reader in the same batch.
  return ids.map(id => structuredClone(byId.get(id) ?? null));
}
