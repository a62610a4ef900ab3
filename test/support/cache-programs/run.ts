import { AsyncLocalStorage } from 'node:async_hooks';
import { withoutCache } from '../../../lib/testing/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { tagOf } from './applications.js';
import { Database, Manager, Pool } from './database.js';
import { ROWS } from './programs.js';

/** A program that takes longer waits for a connection that it will never get. */
const HANG_MS = 4_000;
const PAST_RECHECKS_MS = 17_000;
/** An invalidation reaches the other instance within this time. */
export const TRAVEL_MS = 2;

const outside = AsyncLocalStorage.snapshot();
const doNothing = async () => {};
const NO_CACHE = {
  wrap: (_key, loader) => loader(),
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
  hasEnded = false;
  /** Whether transactions that need a second connection even without a cache hold a whole pool in the end. */
  exhaustsPool = false;
  /** The contexts that hold a connection, and whose running step needs another. */
  private readonly needingSecond = new Set();
  private readonly bystanders = [];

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
    await network.until(instances[0].cache.clear());
    await this.pass(PAST_RECHECKS_MS);
    if (this.program.isWarm) await this.readEverything();
  }

  private async runCalls() {
    const { instances, network } = this.apps;
    const copies = [{ instance: 0, delayMs: 0 }, ...this.program.copies];
    let hasEnded = false;
    const running = Promise.all(copies.map(copy => this.call(copy)))
      .then(() => Promise.all(this.bystanders))
      .then(() => (hasEnded = true));
    this.hasEnded = await network.runUntil(() => hasEnded, HANG_MS);
    this.exhaustsPool = instances.some(instance => {
      const contexts = [...this.needingSecond].filter(({ call }) => call.instance === instance);
      return new Set(contexts.map(({ transaction }) => transaction)).size >= this.program.poolSize;
    });
    for (const { dataSource } of instances) dataSource.pool.removeLimit();
    await network.until(running);
  }

  private async readEverything() {
    const reads = [0, 1].flatMap(instance =>
      [...ROWS, 'page'].map(key => this.read({ key }, this.newContext(instance))),
    );
    await this.apps.network.until(Promise.all(reads));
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
  }

  private async runSteps(steps, context, name = '') {
    for (const [i, step] of steps.entries()) await this[step.type](step, within(context, name + i));
    return 'done';
  }

  // The steps, by their type

  async read({ key, on, ms }, context) {
    const { call, place } = context;
    const manager = on === 'pool' ? call.pool : context.manager;
    const transaction = on === 'pool' ? undefined : context.transaction;
    const reads = (key === 'page' ? ROWS : [key]).map(row => ({ row, possible: new Set(), startedAt: this.now }));
    const peek = () => reads.forEach(({ row, possible }) => possible.add(manager.peek(row)));
    peek();
    this.database.onCommit.add(peek);
    if (manager !== context.manager) this.needingSecond.add(context);
    const values = await this.find(key, call.cache, row => manager.select(row, ms));
    this.needingSecond.delete(context);
    this.database.onCommit.delete(peek);
    for (const read of reads)
      this.reads.push({ ...read, value: values[read.row], call, place, transaction, endedAt: this.now });
  }

  parallel({ reads }, context) {
    return Promise.all(reads.map((read, i) => this.read(read, within(context, i))));
  }

  bystander(step) {
    this.bystanders.push(
      outside(() => this.apps.clock.sleep(TRAVEL_MS).then(() => this.read(step, this.newContext(step.instance)))),
    );
    return this.apps.clock.sleep(8);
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

  private find(key, cache, select) {
    const { options, hasComputedTags } = this.program;
    if (key === 'page') {
      const findRows = () => Promise.all(ROWS.map(row => this.find(row, cache, select)));
      return cache.wrap(key, async () => Object.assign({}, ...(await findRows())), options);
    }
    const tags = hasComputedTags ? value => Object.keys(value).map(tagOf) : [tagOf(key)];
    return cache.wrap(key, async () => ({ [key]: await select(key) }), { ...options, tags });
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
    const isFollowed = form === 'wrapped' || (form === 'callback' && this.apps.setup === 'transactions');
    const own = { isFollowed, isolation, isNamed: isFollowed && form === 'callback', startedAt: this.now };
    if (!isSavepoint) this.transactions.push(own);
    const rollback = new Rollback();
    const work = async inner => {
      await body({ ...context, manager: inner, transaction: isSavepoint ? context.transaction : own });
      if (end !== 'commit') throw rollback;
    };
    const forms = {
      manual: () => manager.transactByHand(isolation, work),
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
