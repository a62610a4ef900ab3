import type { GwyhCacheModuleOptions } from '../../../../../lib/cache/index.js';
import type { Cluster } from '../../nodes/cluster.js';
import type { Library } from '../../nodes/library.js';
import { exponential } from '../../nodes/random.js';
import { type Application, runAsHandler } from './application.js';
import type { Dice } from './dice.js';
import { type CachePlan, isWithin } from './plan.js';

const OPERATIONS = 1_000;
const WRITE_SHARE = 0.03;
/** The share of writes that remember the list. */
const REMEMBERED_SHARE = 0.3;
/** The key of the entry that writes forget to invalidate. */
export const FORGOTTEN_KEY = 'list';

/** A table that applications write, and read through their caches. */
export class Database {
  readonly figures = { loads: 0, failedReads: 0, stalenessMs: 0 };
  /** The planned options that the measured build does not have. */
  readonly unknownOptions: string[];
  /** The times of each row's commits. A row's value is their number. */
  private readonly commits: number[][];
  private startedAt = 0;
  /** The last row of the writer that was killed. A further write would hide that it is stale. */
  private orphanedRow: number | undefined;

  constructor(
    private readonly cluster: Cluster,
    private readonly plan: CachePlan,
    private readonly confirms: boolean,
    private readonly verifyDice: Dice,
    private readonly kill: (writer: Application) => void,
  ) {
    this.commits = Array.from({ length: plan.rows }, () => []);
    const known = this.cacheOptions(cluster.library);
    this.unknownOptions = Object.keys(plan.options).filter(name => !(name in known));
  }

  cacheOptions(library: Library): GwyhCacheModuleOptions {
    const known = Object.entries(this.plan.options).filter(option => hasOption(library, option));
    const orm = { transaction: (work: () => unknown) => work() };
    return { ...Object.fromEntries(known), ...(this.plan.listsOrm && { transactions: [orm] }) };
  }

  /** Reads and writes at random times. `pickUser` gives no application while the drawn one is not running. */
  async use(dice: Dice, durationMs: number, pickUser: () => Application | undefined): Promise<void> {
    this.startedAt = this.cluster.now;
    const operations: Promise<void>[] = [];
    for (let i = 0; i < OPERATIONS; i++) {
      await this.cluster.sleep(exponential(dice, durationMs / OPERATIONS));
      const user = pickUser();
      const row = dice.below(this.plan.rows);
      const isWrite = dice.chance(WRITE_SHARE);
      const remembersList = dice.chance(REMEMBERED_SHARE);
      if (user === undefined) continue;
      operations.push(isWrite ? runAsHandler(user, () => this.write(user, row, remembersList)) : this.read(user, row));
      if (this.plan.hasMistake) void this.wrap(user, FORGOTTEN_KEY, () => this.commits.flat().length);
    }
    await Promise.all(operations);
  }

  private get isDown(): boolean {
    return isWithin(this.plan.outage, this.cluster.now - this.startedAt);
  }

  private async write(user: Application, row: number, remembersList: boolean): Promise<void> {
    const { cluster, plan } = this;
    if ((plan.failsWrites && this.isDown) || row === this.orphanedRow) return;
    const commit = (): void => void this.commits[row]!.push(cluster.now);
    if (plan.commitMs === 0) commit();
    else cluster.network.schedule(cluster.now + plan.commitMs, commit);
    if (this.orphanedRow === undefined && cluster.now - this.startedAt >= (plan.killsWriterAtMs ?? Infinity)) {
      this.orphanedRow = row;
      return this.kill(user);
    }
    if (plan.invalidateMs) await cluster.sleep(plan.invalidateMs);
    if (plan.invalidateMs && user.hasCrashed) return;
    const keys = plan.hasMistake && remembersList ? [`row:${row}`, FORGOTTEN_KEY] : [`row:${row}`];
    // An invalidation that fails shows in the staleness.
    await Promise.allSettled(keys.map(key => user.cache!.invalidate(key, { confirm: this.confirms })));
    for (let i = 0; i < plan.readsAfterWrite && user.stoppedAt === Infinity; i++) await this.read(user, row);
  }

  private async read(user: Application, row: number): Promise<void> {
    const { figures } = this;
    const readAt = this.cluster.now;
    try {
      const value = await this.wrap(user, `row:${row}`, () => this.load(row));
      const replacedAt = this.commits[row]![value] ?? Infinity;
      figures.stalenessMs = Math.max(figures.stalenessMs, readAt - replacedAt);
    } catch {
      figures.failedReads++;
    }
  }

  /** The cache picks the hits that it verifies with `Math.random()`, which has no seed. */
  private wrap({ cache }: Application, key: string, loader: () => number | Promise<number>): Promise<number> {
    const { random } = Math;
    Math.random = () => this.verifyDice.unit();
    try {
      return cache!.wrap(key, loader);
    } finally {
      Math.random = random;
    }
  }

  private async load(row: number): Promise<number> {
    const { cluster, plan } = this;
    const value = this.commits[row]!.length;
    this.figures.loads++;
    await cluster.sleep(plan.loadMs);
    if (this.isDown) throw new Error('The database is down.');
    return value;
  }
}

function hasOption(library: Library, [name, value]: [string, unknown]): boolean {
  const { GwyhCache, GwyhNode, GwyhOptionsError, VirtualNetwork } = library;
  try {
    const logger = { log() {}, warn() {}, error() {} };
    void new GwyhCache(new GwyhNode({ network: new VirtualNetwork(), logger }), { logger, [name]: value });
    return true;
  } catch (error) {
    if (error instanceof GwyhOptionsError && error.option === name) return false;
    throw error;
  }
}
