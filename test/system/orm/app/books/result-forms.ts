import assert from 'node:assert/strict';
import type { GwyhNode } from 'nestjs-gwyh';
import { GwyhCache } from 'nestjs-gwyh/cache';

/* oxlint-disable typescript/no-explicit-any -- each ORM has its own types */

/** One form in which an ORM returns a book. */
export interface ResultForm<Orm> {
  load(orm: Orm): Promise<any>;
  /** What docs/guides/orms.md says to cache instead. Without it, the result itself must be cached. */
  remedy?(result: any): unknown;
  /** Saves a changed copy, and returns the title that the database then has. */
  save?(result: any, orm: Orm): Promise<unknown>;
}

/** Throws unless the result is cached with its class, or draws the warning and is cached with its remedy. */
export async function checkForm<Orm>(node: GwyhNode, orm: Orm, name: string, form: ResultForm<Orm>) {
  const { load, remedy, save } = form;
  const warnings: string[] = [];
  const cache = new GwyhCache(node, { namespace: name, logger: { warn: line => warnings.push(line) } });
  async function readTwice(key: string, loader: () => Promise<unknown>) {
    await cache.wrap(key, loader);
    const second: any = await cache.wrap(key, loader);
    assert.equal(JSON.stringify(second), JSON.stringify(await loader()), name);
    return second;
  }
  try {
    const second = await readTwice('result', () => load(orm));
    assert.equal(cache.has('result'), remedy === undefined, `${name}: ${warnings.join() || 'is cached'}`);
    if (remedy === undefined) assert.deepEqual(second, await load(orm), name);
    else {
      assert.match(warnings.pop()!, /reason: uncopyable/);
      const plain = await readTwice('remedy', async () => remedy(await load(orm)));
      assert.equal(JSON.stringify(plain), JSON.stringify(second), name);
      assert.ok(cache.has('remedy'), `${name}: ${warnings.join()}`);
    }
    assert.deepEqual(warnings, []);
    if (save === undefined) return;
    second.title = name;
    assert.equal(await save(second, orm), name);
    if (remedy === undefined)
      assert.notEqual(((await cache.wrap('result', () => load(orm))) as { title: string }).title, name);
  } finally {
    cache.close();
  }
}
