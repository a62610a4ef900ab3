import { AsyncLocalStorage } from 'node:async_hooks';
import { withoutCache } from '../../../lib/testing/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { tagOf } from './applications.js';
import { Database, Manager, Pool } from './database.js';
import { ROWS } from './programs.js';

/** A program that takes longer waits for a connection that it will never get. */
const HANG_MS = 4_000;
const SLOW_READS_MS = 20_000;
const PAST_RECHECKS_MS = 17_000;
/** An invalidation reaches the other instance within this time. */
export const TRAVEL_MS = 2;

const outside = AsyncLocalStorage.snapshot();
const doNothing = async () => {};
const NO_CACHE = {
  wrap: (_key, loader) => loader(),
  has: () => false,
  transaction: work => work(),
  invalidate: doNothing,
  invalidateTag: doNothing,
  clear: doNothing,
};

class Rollback extends Error {}

/**
 * One run of a program. A step's `context` has its `call`, the `manager` and `transaction` of its connection, and its
 * `place` in the program.
 */
export class Run {
  /** One for each row that a read has returned. `possible` has what its own loader could have returned meanwhile. */
  readonly reads = [];
  readonly writes = [];
  readonly transactions = [];
  /** Those that the program has not thrown on purpose. */
  readonly errors = [];
  readonly database: Database;
  /** The keys that were loaded although the cache had them. */
  readonly reloadedHits = [];
  /** The transactions that hold a connection of a full pool in the end. */
  blocking = [];
  hasEnded = false;
  /** Whether transactions that need a second connection even without a cache hold a whole pool in the end. */
  exhaustsPool = false;
  /** The contexts that hold a connection, and whose running step needs another. */
  private readonly needingSecond = new Set();
  private readonly bystanders = [];
  private runningLoaders = 0;

  constructor(
    readonly apps,
    readonly program,
    private readonly hasCache: boolean,
  ) {
    this.database = new Database(apps.clock);
  }

  async complete() {
    const restoreCache = this.hasCache ? undefined : withoutCache();
    const { random } = Math;
    const dice = new SeededRandom(1);
    // `verify` draws its checks with it.
    Math.random = () => dice.unit();
    try {
      await this.prepare();
      await this.runCalls();
      for (const pauseMs of [2 * TRAVEL_MS, PAST_RECHECKS_MS]) {
        await this.pass(pauseMs);
        await this.readEverything();
      }
      return this;
    } finally {
      Math.random = random;
      restoreCache?.();
    }
  }

  private get now() {
    return this.apps.clock.now();
  }

  private async pass(ms) {
    await this.apps.network.run(Math.min(ms, 600));
    if (this.hasCache) this.apps.network.advance(Math.max(0, ms - 600));
  }

  private async prepare() {
    const { instances, network } = this.apps;
    for (const { dataSource } of instances)
      Object.assign(dataSource, { database: this.database, pool: new Pool(this.program.poolSize) });
    const { entries, earlier } = this.program;
    const [{ cache }] = instances;
    await network.until(cache.clear());
    await this.pass(PAST_RECHECKS_MS);
    if (entries === 'all') await this.readEverything();
    if (entries === 'old rows') {
      await network.until(cache.transaction(() => cache.clear()));
      await this.pass(2 * TRAVEL_MS);
      await this.readEverything(ROWS);
      await this.pass(PAST_RECHECKS_MS);
    }
    if (earlier === undefined) return;
    if (entries === 'all') await network.until(cache.transaction(() => cache.clear({ confirm: true })));
    this.slowReads(earlier.step);
    await network.run(earlier.leadMs);
  }

  private async runCalls() {
    const { instances, network } = this.apps;
    const copies = [{ instance: 0, delayMs: 0 }, ...this.program.copies];
    let hasEnded = false;
    const running = Promise.all(copies.map(copy => this.call(copy)))
      .then(() => Promise.all(this.bystanders))
      .then(() => (hasEnded = true));
    this.hasEnded = await network.runUntil(() => hasEnded, HANG_MS + (this.program.earlier ? SLOW_READS_MS : 0));
    this.blocking = this.transactions.filter(({ pool, endedAt }) => pool.isFull && endedAt === undefined);
    this.exhaustsPool = instances.some(instance => {
      const contexts = [...this.needingSecond].filter(({ call }) => call.instance === instance);
      return new Set(contexts.map(({ transaction }) => transaction)).size >= this.program.poolSize;
    });
    for (const { dataSource } of instances) dataSource.pool.removeLimit();
    await network.until(running);
    await network.runUntil(() => this.runningLoaders === 0, SLOW_READS_MS);
  }

  private async readEverything(keys = [...ROWS, 'page']) {
    const reads = [0, 1].flatMap(instance => keys.map(key => this.request({ key }, instance)));
    await this.apps.network.until(Promise.all(reads));
  }

  /** Another user's request, which only reads. */
  private async request(query, instance) {
    const context = this.newContext(instance);
    await this.read(query, context);
    this.release(context);
  }

  private release({ call }) {
    call.pool.isReleased = this.program.releasesConnection;
  }

  private newContext(index, place) {
    const instance = this.apps.instances[index];
    const call = { instance, cache: this.hasCache ? instance.cache : NO_CACHE, pool: new Manager(instance.dataSource) };
    return { call, manager: call.pool, place };
  }

  private async call({ instance, delayMs }) {
    const { caller, steps } = this.program;
    let context = this.newContext(instance, 'steps');
    const run = () =>
      this.runSteps(steps, context).catch(error => {
        if (!(error instanceof Rollback)) this.errors.push(error);
        throw error;
      });
    const around = handle =>
      this.transact({ form: 'manual', end: 'commit' }, context, inner => {
        context = inner;
        return handle();
      });
    await this.apps.clock.sleep(delayMs);
    await context.call.instance.call(caller, run, around);
    context.call.repliedAt = this.now;
    this.release(context);
  }

  private async runSteps(steps, context, name = '') {
    for (const [i, step] of steps.entries()) await this[step.type](step, within(context, name + i));
    return 'done';
  }

  // The steps, by their type

  async read({ key, on, ms, workMs }, context) {
    const { call, place } = context;
    const manager = on === 'pool' ? call.pool : context.manager;
    const transaction = on === 'pool' ? undefined : context.transaction;
    const reads = (key === 'page' ? ROWS : [key]).map(row => ({ row, possible: new Set(), startedAt: this.now }));
    const peek = () => reads.forEach(({ row, possible }) => possible.add(manager.peek(row)));
    peek();
    this.database.onCommit.add(peek);
    if (manager !== context.manager) this.needingSecond.add(context);
    const values = await this.find(key, call.cache, row => manager.select(row, ms), workMs);
    this.needingSecond.delete(context);
    this.database.onCommit.delete(peek);
    for (const read of reads)
      this.reads.push({ ...read, value: values[read.row], call, place, transaction, endedAt: this.now });
  }

  parallel({ reads }, context) {
    return Promise.all(reads.map((read, i) => this.read(read, within(context, i))));
  }

  bystander(step) {
    this.bystanders.push(outside(() => this.apps.clock.sleep(TRAVEL_MS).then(() => this.request(step, step.instance))));
    return this.apps.clock.sleep(8);
  }

  slowReads(step) {
    for (const instance of [0, 1])
      this.bystanders.push(this.apps.clock.sleep(20 * instance).then(() => this.request(step, instance)));
  }

  async write({ row, by, confirm }, context) {
    const write = await this.update(row, context);
    const names = { invalidate: [row], invalidateTag: [tagOf(row)], clear: [] }[by];
    await context.call.cache[by](...names, { confirm });
    write.invalidatedAt = this.now;
  }

  async method({ row, by, before, after, transaction }, context) {
    let write;
    const body = async inner => {
      await this.runSteps(before, inner, 'before');
      write = await this.update(row, inner);
      await this.runSteps(after, inner, 'after');
    };
    try {
      await context.call.instance.methods[by](row, () =>
        transaction ? this.transact(transaction, context, body) : body(context),
      );
    } finally {
      write.invalidatedAt = this.now;
    }
  }

  transaction(step, context) {
    return this.transact(step, context, inner => this.runSteps(step.steps, inner));
  }

  // Their parts

  private find(key, cache, select, workMs, options = this.program.options) {
    const { hasComputedTags } = this.program;
    const wasHit = cache.has(key);
    const loaderOf = query => async () => {
      if (wasHit && cache.has(key)) this.reloadedHits.push(key);
      this.runningLoaders++;
      if (workMs) await this.apps.clock.sleep(workMs);
      return query().finally(() => this.runningLoaders--);
    };
    if (key === 'page') {
      // A slow page that fetched its rows would make no query of its own.
      const rowOptions = workMs ? { ...options, distribute: false } : options;
      const findRows = () => Promise.all(ROWS.map(row => this.find(row, cache, select, 0, rowOptions)));
      return cache.wrap(
        key,
        loaderOf(async () => Object.assign({}, ...(await findRows()))),
        options,
      );
    }
    const tags = hasComputedTags ? value => Object.keys(value).map(tagOf) : [tagOf(key)];
    return cache.wrap(
      key,
      loaderOf(async () => ({ [key]: await select(key) })),
      { ...options, tags },
    );
  }

  private async update(row, { call, manager, transaction }) {
    const write = { row, value: this.writes.length + 1, call, transaction, startedAt: this.now };
    this.writes.push(write);
    await manager.update(row, write.value);
    return write;
  }

  private async transact({ form, isolation, end, nesting }, context, body) {
    const { call } = context;
    // `cache.transaction()` is meant for a whole transaction.
    const isSavepoint = context.transaction !== undefined && nesting === 'savepoint' && form !== 'wrapped';
    const manager = isSavepoint ? context.manager : call.pool;
    const { setup } = this.apps;
    const isNamed = setup === 'an ORM' || (setup === 'an ORM and a bare driver' && form === 'callback');
    const { pool } = manager.dataSource;
    const own = { pool, isFollowed: isNamed || form === 'wrapped', isolation, isNamed, startedAt: this.now };
    if (!isSavepoint) this.transactions.push(own);
    const rollback = new Rollback();
    const work = async inner => {
      await body({ ...context, manager: inner, transaction: isSavepoint ? context.transaction : own });
      if (end !== 'commit') throw rollback;
    };
    const forms = {
      manual: () => manager.transactByHand(isolation, work, isNamed),
      async helper() {
        const inCaller = AsyncLocalStorage.snapshot();
        await Promise.resolve();
        return manager.transactByHand(isolation, inner => inCaller(work, inner), isNamed);
      },
      callback: () => manager.transaction(isolation, work),
      wrapped: () => call.cache.transaction(forms.manual),
    };
    if (manager !== context.manager) this.needingSecond.add(context);
    try {
      await forms[form]();
    } catch (error) {
      if (error !== rollback || end === 'throw') throw error;
    } finally {
      this.needingSecond.delete(context);
      own.endedAt = this.now;
    }
  }
}

const within = (context, name) => ({ ...context, place: `${context.place}.${name}` });
