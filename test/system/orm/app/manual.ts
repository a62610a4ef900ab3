import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, type ModuleMetadata, type Type } from '@nestjs/common';
import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCached, GwyhCacheModule, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { ignoreRollback, Rollback } from './database';
import { outsideHandlers, Probe, serve } from './serve';

/** What the shop needs of a library. `tx` is undefined outside a transaction. */
export abstract class Store<Tx = unknown> {
  /** @param isStrict asks for REPEATABLE READ. */
  abstract begin(isStrict: boolean): Promise<Tx>;
  abstract end(tx: Tx, commits: boolean): Promise<unknown>;
  abstract withCallback<Result>(work: (tx: Tx) => Promise<Result>, isStrict: boolean): Promise<Result>;
  /** Runs the work in a savepoint, and rolls that back. A library without them does nothing. */
  abstract undo(tx: Tx, work: (tx: Tx) => Promise<unknown>): Promise<unknown>;
  abstract create(id: number, stock: number): Promise<unknown>;
  abstract lock(id: number, tx: Tx): Promise<unknown>;
  abstract read(id: number, tx?: Tx): Promise<number>;
  abstract write(id: number, stock: number, tx?: Tx): Promise<unknown>;
}

export abstract class SqlStore<Tx> extends Store<Tx> {
  abstract query(sql: string, tx?: Tx): Promise<unknown>;

  create(id: number, stock: number) {
    return this.query(`INSERT INTO account VALUES (${id}, ${stock})`);
  }

  lock(id: number, tx: Tx) {
    return this.query(`SELECT id FROM account WHERE id = ${id} FOR UPDATE`, tx);
  }

  async read(id: number, tx?: Tx) {
    const rows = await this.query(`SELECT balance FROM account WHERE id = ${id}`, tx);
    return (rows as { balance: number }[])[0].balance;
  }

  write(id: number, stock: number, tx?: Tx) {
    return this.query(`UPDATE account SET balance = ${stock} WHERE id = ${id}`, tx);
  }
}

interface Plan {
  caller: 'route' | 'job';
  /** With `helper`, the transaction's context does not reach the caller, and the cache does not get its handle. */
  form: 'own' | 'helper' | 'callback';
}

class Hidden {
  constructor(readonly content: unknown) {}
}

const reveal = (tx: unknown) => (tx instanceof Hidden ? tx.content : tx);

/** MongoDB fails where the others wait for a lock. */
const isConflict = (error: unknown) => /Write ?conflict/i.test(String(error));

@Injectable()
class ShopService {
  /** The transaction of a test's case. */
  private ofCase: unknown;

  constructor(
    private readonly store: Store,
    private readonly probe: Probe,
  ) {}

  @GwyhCached({ key: (id: number) => `stock:${id}` })
  stock(id: number, tx?: unknown) {
    return this.store.read(id, reveal(tx));
  }

  @GwyhInvalidates({ keys: (id: number) => [`stock:${id}`] })
  async save(id: number, stock: number, tx?: unknown) {
    await this.store.write(id, stock, reveal(tx));
  }

  async create(id: number, stock: number) {
    await this.store.create(id, stock);
  }

  query(id: number) {
    return this.store.read(id);
  }

  async sell(plan: Plan, id: number, paymentMs: number): Promise<void> {
    try {
      await this.transact(plan, async tx => {
        await this.store.lock(id, reveal(tx));
        await this.save(id, (await this.stock(id, tx)) - 1, tx);
        await sleep(paymentMs);
      });
    } catch (error) {
      if (!isConflict(error)) throw error;
      return this.sell(plan, id, paymentMs);
    }
  }

  restock(plan: Plan, id: number, stock: number) {
    return this.transact(plan, tx => this.save(id, stock, tx).then(() => this.probe.pause()));
  }

  /** Writes without an invalidation, and returns what it has read before the rollback. */
  async tryOut(plan: Plan, id: number, stock: number) {
    let seen;
    await this.transact(plan, async tx => {
      await this.store.write(id, stock, reveal(tx));
      seen = await this.stock(id, tx);
      await this.probe.pause();
      throw new Rollback();
    }).catch(ignoreRollback);
    return seen;
  }

  async tryOutInSavepoint(id: number, stock: number) {
    const tx = await this.store.begin(false);
    await this.store.undo(tx, inner => this.store.write(id, stock, inner).then(() => this.stock(id, inner)));
    await this.store.end(tx, true);
  }

  report(plan: Plan, id: number) {
    const work = async (tx: unknown) => {
      await this.store.read(id, reveal(tx));
      await this.probe.pause();
      await outsideHandlers(() => this.stock(id));
      return this.stock(id, tx);
    };
    return this.transact(plan, work, true);
  }

  browse(plan: Plan, id: number) {
    return this.transact(plan, tx => this.stock(id, tx));
  }

  async abandon(id: number, stock: number) {
    const tx = await this.store.begin(false);
    await this.store.write(id, stock, tx);
    await this.stock(id, tx);
  }

  async beginCase(id: number, stock: number) {
    await outsideHandlers(async () => {
      this.ofCase = await this.store.begin(false);
      await this.store.write(id, stock, this.ofCase);
    });
  }

  stockInCase(id: number) {
    return this.stock(id, new Hidden(this.ofCase));
  }

  saveInCase(id: number, stock: number) {
    return this.save(id, stock, new Hidden(this.ofCase));
  }

  async endCase() {
    await outsideHandlers(() => this.store.end(this.ofCase, false));
  }

  private transact<Result>({ caller, form }: Plan, work: (tx: unknown) => Promise<Result>, isStrict = false) {
    const run = async () => {
      if (form === 'callback') return this.store.withCallback(work, isStrict);
      const tx = await (form === 'own' ? this.store.begin(isStrict) : this.beginLater(isStrict));
      let commits = false;
      try {
        const result = await work(form === 'own' ? tx : new Hidden(tx));
        commits = true;
        return result;
      } finally {
        await this.store.end(tx, commits);
      }
    };
    return caller === 'job' ? outsideHandlers(run) : run();
  }

  private async beginLater(isStrict: boolean) {
    await sleep(1);
    return this.store.begin(isStrict);
  }
}

export function serveShop(store: Type<Store>, { imports = [], providers = [] }: ModuleMetadata) {
  const root = {
    imports: [...imports, GwyhModule.forRoot(), GwyhCacheModule.forRoot()],
    providers: [...providers, ShopService, { provide: Store, useClass: store }],
  };
  void serve(root, { shop: ShopService });
}
