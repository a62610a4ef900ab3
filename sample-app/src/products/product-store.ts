import { Injectable } from '@nestjs/common';
import { randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Product, ProductChange } from './product.js';
import { STARTING_CATALOGUE } from './starting-catalogue.js';

/**
 * The database of this sample: a directory that all instances on the machine share, with a JSON file for each product.
 *
 * A change goes to a temporary file that is then renamed, so readers never see a partial write. The last rename wins.
 */
@Injectable()
export class ProductStore {
  private readonly directory = process.env.CATALOGUE_DIR ?? join(tmpdir(), 'gwyh-catalogue');

  async find(id: string): Promise<Product | undefined> {
    try {
      return JSON.parse(await readFile(this.file(id), 'utf8')) as Product;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      return STARTING_CATALOGUE.get(id);
    }
  }

  async all(): Promise<Product[]> {
    await mkdir(this.directory, { recursive: true });
    const stored = (await readdir(this.directory)).flatMap(file => /^(.+)\.json$/.exec(file)?.[1] ?? []);
    const products = await Promise.all(
      [...new Set([...STARTING_CATALOGUE.keys(), ...stored])].map(id => this.find(id)),
    );
    return products.filter(product => product !== undefined);
  }

  async replace(id: string, { name, priceCents }: ProductChange): Promise<Product> {
    const product: Product = { id, name, priceCents, revision: randomUUID() };
    const draft = `${this.file(id)}.${product.revision}`;
    await mkdir(this.directory, { recursive: true });
    await writeFile(draft, JSON.stringify(product));
    await rename(draft, this.file(id));
    return product;
  }

  /** The id comes through ProductIdPipe, so that it cannot name a file elsewhere. */
  private file(id: string): string {
    return join(this.directory, `${id}.json`);
  }
}
