export interface Account {
  id: number;
  balance: number;
}

export type Work<Tx> = (tx?: Tx) => Promise<unknown>;

export const POOL_SIZE = Number(process.env.POOL_SIZE);

export class Rollback extends Error {}

export function ignoreRollback(error: unknown) {
  if (!(error instanceof Rollback)) throw error;
}

/** What the services need of an ORM. `tx` is undefined outside a transaction, and where the ORM finds it by itself. */
export abstract class Database<Tx = unknown> {
  /** The ways to run a transaction, by name. */
  abstract readonly ways: Record<string, (work: Work<Tx>) => Promise<unknown>>;
  abstract serializable(work: Work<Tx>): Promise<unknown>;
  abstract savepoint(work: Work<Tx>, tx?: Tx): Promise<unknown>;
  abstract find(id: number, tx?: Tx): Promise<Account | null | undefined>;
  abstract save(account: Account, tx?: Tx): Promise<unknown>;
  abstract query(sql: string, tx?: Tx): Promise<unknown>;
}

export interface UnfollowedDatabase<Tx = unknown> extends Pick<Database<Tx>, 'find' | 'save' | 'query'> {
  /** Runs a transaction whose beginning and end the cache does not see. */
  unfollowed(work: Work<Tx>): Promise<unknown>;
}
