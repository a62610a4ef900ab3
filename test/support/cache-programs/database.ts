import { ROWS } from './programs.js';

/** What a query reads on a connection that has gone to another tenant. */
export const FOREIGN_VALUE = -1;

/** Rows with isolation, but without locks: the last commit wins. A row's value is the number of its write. */
export class Database {
  readonly rows = Object.fromEntries(ROWS.map(row => [row, 0]));
  /** When each value was committed. */
  readonly committedAt = new Map([[0, -Infinity]]);
  readonly onCommit = new Set<() => void>();
  queries = 0;
  queriesAfterRelease = 0;

  constructor(readonly clock) {}

  commit(changes) {
    Object.assign(this.rows, changes);
    for (const value of Object.values(changes)) this.committedAt.set(value, this.clock.now());
    for (const listener of this.onCommit) listener();
  }
}

export class Pool {
  private readonly waiting = [];

  constructor(private free: number) {}

  get isFull() {
    return this.free <= 0;
  }

  async use(work) {
    this.free--;
    if (this.free < 0) await new Promise(resolve => this.waiting.push(resolve));
    try {
      return await work();
    } finally {
      this.free++;
      this.waiting.shift()?.();
    }
  }

  /** Ends a deadlock. */
  removeLimit() {
    this.free = Infinity;
    for (const resolve of this.waiting.splice(0)) resolve();
  }
}

/** Has the shape of TypeORM's `EntityManager`. Outside a transaction, each query takes a connection from the pool. */
export class Manager {
  queryRunner = { manager: this, isTransactionActive: false, hasEvents: false };
  isReleased = false;
  private changes = {};
  private snapshot;

  /** @param dataSource has the `database` and the `pool`. */
  constructor(readonly dataSource) {}

  getRepository() {}

  /** What a query would return now. */
  peek(row) {
    return this.changes[row] ?? (this.snapshot ?? this.dataSource.database.rows)[row];
  }

  select(row, ms) {
    const { database } = this.dataSource;
    database.queries++;
    return this.execute(() => {
      if (!this.isReleased) return this.peek(row);
      database.queriesAfterRelease++;
      return FOREIGN_VALUE;
    }, ms);
  }

  update(row, value) {
    return this.execute(() => this.apply({ [row]: value }));
  }

  /** The method that the option `transactions` patches. */
  transaction(isolation, work) {
    return this.transactByHand(isolation, work);
  }

  /** Commits unless the work throws. Within a transaction, it makes a savepoint. A bare driver has no events. */
  transactByHand(isolation, work, hasEvents = true) {
    const isSavepoint = this.queryRunner.isTransactionActive;
    const inner = new Manager(this.dataSource);
    if (isSavepoint) inner.queryRunner = this.queryRunner;
    else Object.assign(inner.queryRunner, { isTransactionActive: true, hasEvents });
    void inner.announce('beforeTransactionStart');
    const end = async (statement, event) => {
      await inner.execute(statement);
      inner.queryRunner.isTransactionActive = isSavepoint;
      const announcing = inner.announce(event);
      // A loader that outlives the transaction keeps its connection.
      inner.queryRunner.isTransactionActive = true;
      await announcing;
    };
    return this.withConnection(async () => {
      inner.changes = { ...this.changes };
      const takesSnapshot = isolation === 'REPEATABLE READ' && !isSavepoint;
      if (takesSnapshot) void inner.announce('beforeQuery', `SET TRANSACTION ISOLATION LEVEL ${isolation}`);
      await inner.execute(
        () => (inner.snapshot = takesSnapshot ? { ...this.dataSource.database.rows } : this.snapshot),
      );
      void inner.announce('afterTransactionStart');
      try {
        await work(inner);
        await end(() => this.apply(inner.changes), 'afterTransactionCommit');
      } catch (error) {
        await end(() => (inner.changes = {}), 'afterTransactionRollback');
        throw error;
      }
    });
  }

  private apply(changes) {
    if (this.queryRunner.isTransactionActive) Object.assign(this.changes, changes);
    else this.dataSource.database.commit(changes);
  }

  private announce(event, query) {
    const { queryRunner } = this;
    if (!queryRunner.hasEvents) return undefined;
    return Promise.all(this.dataSource.subscribers.map(each => each[event]({ queryRunner, query })));
  }

  private execute(statement, ms = 1) {
    void this.announce('beforeQuery', 'SELECT');
    const { clock } = this.dataSource.database;
    return this.withConnection(async () => {
      await clock.sleep(1);
      const result = statement();
      await clock.sleep(ms);
      return result;
    });
  }

  private withConnection(work) {
    return this.queryRunner.isTransactionActive ? work() : this.dataSource.pool.use(work);
  }
}
