import { hasMembers } from '../../shared/index.js';
import { type ManualTransaction, openManuals } from '../writing/manual-transaction.js';
import { noteUseOf, runOrmCall } from '../writing/scope.js';
import { type Fields, intercept, isFunction } from './intercept.js';

/** Call it in the context of the code that begins a transaction. Undefined if no cache follows that. */
type Begin = (manager?: Fields) => ManualTransaction | undefined;

/** What TypeORM passes to a subscriber. */
type RunnerEvent = { readonly queryRunner: Fields; readonly query?: string };

/** TypeORM and Kysely take the level as a string, and the other libraries as an option. */
export function namesStrictLevel(arg: unknown): boolean {
  const { isolationLevel, readConcern } = (arg ?? {}) as { isolationLevel?: unknown; readConcern?: Fields };
  const level = isolationLevel ?? readConcern?.level ?? readConcern ?? arg;
  return typeof level === 'string' && /serializable|repeatable|snapshot/i.test(level);
}

/** TypeORM's handle is the query runner. A savepoint causes the same events as a transaction. */
export function followTypeOrm(source: Fields, manager: Fields, begin: Begin): void {
  const starting = new WeakMap<object, { manual?: ManualTransaction; isStrict?: boolean }>();
  const subscriber = {
    beforeTransactionStart({ queryRunner }: RunnerEvent): void {
      if (!openManuals.has(queryRunner)) starting.set(queryRunner, { manual: begin() });
    },
    beforeQuery({ queryRunner, query }: RunnerEvent): void {
      // No event names the isolation level.
      if (starting.has(queryRunner) && namesStrictLevel(query)) starting.get(queryRunner)!.isStrict = true;
      noteUseOf(queryRunner);
    },
    afterTransactionStart({ queryRunner }: RunnerEvent): void {
      const start = starting.get(queryRunner);
      start?.manual?.open(queryRunner, start.isStrict === true);
      starting.delete(queryRunner);
    },
    afterTransactionCommit: ({ queryRunner }: RunnerEvent): Promise<void> | undefined =>
      queryRunner.isTransactionActive ? undefined : openManuals.get(queryRunner)?.end({ hasFailed: false }),
    afterTransactionRollback(event: RunnerEvent): Promise<void> | undefined {
      openManuals.get(event.queryRunner)?.noteFailure();
      return subscriber.afterTransactionCommit(event);
    },
  };
  const subscribe = (): void => {
    const subscribers = source.subscribers as unknown[];
    if (!subscribers.includes(subscriber)) subscribers.push(subscriber);
  };
  subscribe();
  // It replaces the subscribers.
  intercept(source, 'initialize', proceed => Promise.resolve(proceed()).finally(subscribe));
  for (const name of ['save', 'remove', 'softRemove', 'recover']) intercept(manager, name, runOrmCall);
}

export function followSequelize(sequelize: Fields): void {
  if (isFunction(sequelize.beforeQuery)) sequelize.beforeQuery(({ transaction }: Fields) => noteUseOf(transaction));
  // The base class of sequelize-typescript keeps the original method, so each model needs the patch.
  for (const model of Object.values(sequelize.models ?? {})) intercept(model, 'findOrCreate', runOrmCall);
}

export function followMikroOrm(prototype: Fields, begin: Begin): void {
  intercept(prototype, 'begin', async (proceed, options, manager) => {
    const handle = contextOf(manager);
    const manual = openManuals.has(handle) ? undefined : begin(manager);
    await proceed();
    open(manual, handle, options);
  });
  watchEnd(prototype, contextOf);
}

/** MikroORM's handle is the manager of the request, to which the global one passes its calls. */
const contextOf = (manager: Fields): Fields =>
  (manager.getContext as (validates: boolean) => Fields)?.(false) ?? manager;

/** Mongoose's `withTransaction()` and `endSession()` call the same methods of a session as an application does. */
export function followMongoose(connection: Fields, begin: Begin): void {
  intercept(connection, 'startSession', async proceed => {
    const session = (await proceed()) as Fields;
    intercept(Object(session), 'startTransaction', (start, options) => {
      start();
      open(begin(), session, options);
    });
    return session;
  });
}

/** Follows a call that resolves to a transaction's handle, as in Sequelize, Knex and Kysely. */
export async function followBegin(result: Promise<Fields>, options: unknown[], begin: Begin): Promise<Fields> {
  const manual = begin();
  const handle = await result;
  // Sequelize's options include the default of its connection.
  if (Object.isExtensible(handle) && isFunction(handle.commit)) open(manual, handle, [...options, handle.options]);
  return handle;
}

function open(manual: ManualTransaction | undefined, handle: Fields, options: readonly unknown[]): void {
  if (manual === undefined) return;
  manual.open(handle, options.some(namesStrictLevel));
  watchEnd(handle, () => handle);
  // Each query of MikroORM, Mongoose or Kysely calls one of these methods. Knex, whose handle is a function, has an event.
  const executor = isFunction(handle.getExecutor) ? Object(handle.getExecutor()) : handle;
  for (const name of ['getContext', 'inTransaction', 'compileQuery'])
    intercept(executor, name, proceed => (noteUseOf(handle), proceed()));
  if (isFunction(handle) && isFunction(handle.on)) handle.on('query', () => noteUseOf(handle));
  // The rollback of Knex's savepoint is not seen.
  intercept(handle, 'transaction', proceed => (openManuals.get(handle)?.noteFailure(), proceed()));
}

function watchEnd(holder: Fields, handleOf: (receiver: Fields) => Fields): void {
  for (const name of ['commit', 'rollback', 'commitTransaction', 'abortTransaction'])
    afterCall(holder, name, (result, receiver) => endAfter(result, handleOf(receiver), name.startsWith('commit')));
  // Each of these methods of Kysely resolves to a further handle, which can commit too.
  for (const name of ['savepoint', 'releaseSavepoint', 'rollbackToSavepoint'])
    afterCall(holder, name, async (result, receiver) => {
      if (name === 'rollbackToSavepoint') openManuals.get(handleOf(receiver))?.noteFailure();
      watchEnd(Object(await result), handleOf);
      return result;
    });
}

/** Replaces the result of a method. Kysely's methods return a command, whose `execute()` does the work. */
function afterCall(holder: object, name: string, replace: (result: unknown, receiver: Fields) => unknown): void {
  intercept(holder, name, (proceed, _args, receiver) => {
    const result = proceed();
    if (!hasMembers(result, 'execute')) return replace(result, receiver);
    afterCall(result as object, 'execute', replace);
    return result;
  });
}

async function endAfter(result: unknown, handle: Fields, commits: boolean): Promise<unknown> {
  const manual = openManuals.get(handle);
  // Knex reports a failed commit only in its `executionPromise`.
  const outcomes = await Promise.allSettled([result, commits && handle.executionPromise]);
  await manual?.end({ hasFailed: !commits || outcomes.some(({ status }) => status === 'rejected') });
  return result;
}
