import { AsyncLocalStorage } from 'node:async_hooks';

/**
 * A database with snapshots, savepoints and a small pool of connections. Queries use the caller's transaction, as with
 * `@Transactional()`. A row holds a version, whose `order` is set when it is committed.
 */
export class ModelDatabase {
  rows;
  commits = 0;
  private readonly storage = new AsyncLocalStorage();
  private readonly waiting = [];
  private free = 3;
  private readonly versions = [];

  constructor(
    rowCount,
    private readonly pause,
  ) {
    this.rows = Array.from({ length: rowCount }, (_, row) => this.createVersion(row, 0));
  }

  get current() {
    return this.storage.getStore();
  }

  /** The version of which a cache has returned a copy. Only that shows a later commit. */
  originalOf({ id }) {
    return this.versions[id];
  }

  async select(row) {
    const { current } = this;
    const query = async () => {
      // After its end, a transaction still answers, with what may have been rolled back.
      const version = current ? (current.writes.get(row) ?? current.snapshot[row]) : this.rows[row];
      await this.pause();
      return version;
    };
    return current ? query() : this.withConnection(query);
  }

  async update(row) {
    if (!this.current) return this.transaction(() => this.update(row));
    const version = this.createVersion(row, undefined);
    this.current.writes.set(row, version);
    await this.pause();
    return version;
  }

  transaction(work) {
    if (this.current) return this.savepoint(work);
    return this.withConnection(async () => {
      const writes = new Map();
      const result = await this.storage.run({ snapshot: [...this.rows], writes }, work);
      await this.pause();
      for (const [row, version] of writes) this.rows[row] = Object.assign(version, { order: ++this.commits });
      return result;
    });
  }

  private createVersion(row, order) {
    const version = { id: this.versions.length, row, order };
    this.versions.push(version);
    return version;
  }

  private async savepoint(work) {
    const { writes } = this.current;
    const before = [...writes];
    try {
      return await work();
    } catch (error) {
      writes.clear();
      for (const [row, version] of before) writes.set(row, version);
      throw error;
    }
  }

  private async withConnection(work) {
    if (this.free > 0) this.free--;
    else await new Promise(resolve => this.waiting.push(resolve));
    try {
      return await work();
    } finally {
      if (this.waiting.length > 0) this.waiting.shift()();
      else this.free++;
    }
  }
}
