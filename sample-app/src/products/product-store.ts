import { Injectable } from '@nestjs/common';
import { mkdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { Product, ProductChange } from './product.js';
import { STARTING_CATALOGUE } from './starting-catalogue.js';

/** How long a query waits while another instance writes. */
const LOCK_TIMEOUT_MS = 5_000;

/** The database of this sample: an SQLite file that all instances on the machine share. */
@Injectable()
export class ProductStore {
  private readonly sql = openDatabase(process.env.CATALOGUE_DIR ?? join(tmpdir(), 'gwyh-catalogue')).createTagStore();

  async find(id: string): Promise<Product | undefined> {
    return this.sql.get`SELECT * FROM products WHERE id = ${id}` as Product | undefined;
  }

  async all(): Promise<Product[]> {
    return this.sql.all`SELECT * FROM products ORDER BY rowid` as unknown as Product[];
  }

  /**
   * Resolves with undefined if the change names a revision that the product does not have. Only the database can check
   * that: a page or a cache may not have heard of the latest change yet.
   */
  async replace(id: string, { name, priceCents, revision }: ProductChange): Promise<Product | undefined> {
    if (revision === undefined) {
      return this.sql.get`
        INSERT INTO products VALUES (${id}, ${name}, ${priceCents}, 1)
        ON CONFLICT DO UPDATE SET name = excluded.name, priceCents = excluded.priceCents, revision = revision + 1
        RETURNING *` as Product | undefined;
    }
    return this.sql.get`
      UPDATE products SET name = ${name}, priceCents = ${priceCents}, revision = revision + 1
      WHERE id = ${id} AND revision = ${revision}
      RETURNING *` as Product | undefined;
  }
}

function openDatabase(directory: string): DatabaseSync {
  mkdirSync(directory, { recursive: true });
  const database = new DatabaseSync(join(directory, 'catalogue.db'), { timeout: LOCK_TIMEOUT_MS });
  // Queries block the event loop, and a sample's data is not worth waiting for the disk.
  database.exec('PRAGMA synchronous = OFF');
  database.exec('CREATE TABLE IF NOT EXISTS products (id TEXT PRIMARY KEY, name TEXT, priceCents INT, revision INT)');
  const insert = database.prepare('INSERT OR IGNORE INTO products VALUES (:id, :name, :priceCents, :revision)');
  for (const product of STARTING_CATALOGUE.values()) insert.run({ ...product });
  return database;
}
