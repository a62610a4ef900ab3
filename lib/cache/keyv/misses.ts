import { AsyncLocalStorage } from 'node:async_hooks';
import { LRUCache } from 'lru-cache';
import type { HandlerEnclosure } from '../../shared/index.js';
import { type Moment, momentOf } from '../base/moment.js';
import { captureCallers, findReader, nameAwaiters, nameLoader, nameOfSite, type Reader } from './callers.js';
import type { RowTable } from './row-table.js';

/** Bounds the open misses of one flow, and those that the store keeps by key. */
const MAX_MISSES = 10_000;
const MAX_MISSES_PER_HANDLER = 100_000;
const MAX_STRAYS_PER_KEY = 100;

/** A load takes no floor, and is dated back by this many µs, so that it loses against state that has not seen it. */
const BACKDATING = 60_000_000;

/** A read that has found nothing, and whose `set()` has not come yet. */
export interface Miss {
  readonly owner: Misses;
  readonly id: string;
  readonly reader: Reader;
  since: Moment;
  /** The turn for a load, and the key's stamp. The table may forget that before the `set()`. */
  turn: number;
  floor: number;
  /** The flow's miss before it. */
  readonly previous: Miss | undefined;
  readonly depth: number;
  /** Outside a handler, the lowest depth at which each id may be. A job can have thousands of open misses. */
  readonly depths: Map<string, number> | undefined;
  /** The functions that have awaited the read, and so do not inherit its flow. */
  readonly awaitedBy: readonly string[];
  /** The function of `wrap()` that has missed, and will call `set()` unless its load fails. */
  readonly loader: string | undefined;
  isOpen: boolean;
}

/** The miss that a `set()` fills. */
export interface Fill {
  readonly miss: Miss;
  /** Set if the flow does not show it. The `set()` may then belong to any of these, and `miss` is the oldest. */
  readonly candidates?: readonly Miss[] | undefined;
}

/**
 * In a Nest handler, its last miss of each key. Elsewhere, the last miss of any key: each begins an async context, which
 * its caller inherits unless the read came after an `await` in another function.
 */
const flows = new AsyncLocalStorage<Map<string, Miss> | Miss>();

export function beginFlow(): HandlerEnclosure {
  const flow = new Map<string, Miss>();
  return { run: work => flows.run(flow, work), beforeReply: () => undefined, end: () => undefined };
}

/** Ties a `set()` to the miss that has caused it, so that a slow load does not overwrite a later change. */
export class Misses {
  /** The misses whose `set()` may come in another flow, the oldest first. */
  private readonly strays = new LRUCache<string, Miss[]>({
    maxSize: MAX_MISSES,
    sizeCalculation: misses => misses.length,
  });

  constructor(
    private readonly clock: { now(): number },
    private readonly table: Pick<RowTable, 'clock' | 'floor' | 'peek'>,
    private readonly maxLoadMs: number,
  ) {}

  /** Call before the read's first `await` if possible, so that its caller goes on in the new context. */
  open(id: string, isRaw: boolean): Miss {
    const flow = flows.getStore();
    const isInHandler = flow instanceof Map;
    const callers = captureCallers(isInHandler ? 'libraries' : 'application');
    let previous = isInHandler ? flow.get(id) : flow;
    while (previous?.isOpen === false) previous = previous.previous;
    if (previous?.depth === MAX_MISSES || previous?.depths?.size === MAX_MISSES_PER_HANDLER) previous = undefined;
    const reader = findReader(callers, isRaw);
    const miss: Miss = {
      owner: this,
      id,
      reader,
      ...this.now(id, reader),
      previous,
      depth: (previous?.depth ?? 0) + 1,
      depths: isInHandler ? undefined : (previous?.depths ?? new Map()),
      awaitedBy: isInHandler ? [] : nameAwaiters(callers, reader),
      loader: reader === 'wrap' ? nameLoader(callers) : undefined,
      isOpen: true,
    };
    miss.depths?.set(id, Math.min(miss.depth, miss.depths.get(id) ?? Infinity));
    if (!isInHandler) flows.enterWith(miss);
    else if (flow.size < MAX_MISSES_PER_HANDLER) flow.set(id, miss);
    // The interceptor stores what an Observable emits, in the context of whatever makes it emit.
    const mayStray = miss.reader === 'interceptor' || miss.awaitedBy.length > 0;
    if (mayStray) this.strays.set(id, [...this.straysOf(id).slice(0, MAX_STRAYS_PER_KEY - 1), miss]);
    return miss;
  }

  /** Call when a read that has waited turns out to miss. It has seen the changes until then. */
  confirm(miss: Miss): void {
    Object.assign(miss, this.now(miss.id, miss.reader));
  }

  /** Closes the miss that a `set()` fills. Undefined if that is a plain write. */
  claim(id: string): Fill | undefined {
    const mayFill = (miss: Miss): boolean => miss.owner === this && (this.isRecent(miss) || isCallersLoad(miss));
    const own = openMissesOfFlow(id).find(mayFill);
    const candidates = own === undefined ? selectCallersOwn(this.straysOf(id)).filter(mayFill) : undefined;
    const newest = own ?? candidates?.at(-1);
    if (newest === undefined) return undefined;
    newest.isOpen = false;
    return { miss: candidates?.[0] ?? newest, candidates };
  }

  /** After a hit or a `set()`, the flow knows the key, whatever it has missed before. A load still runs. */
  supersede(id: string): void {
    closeUnlessLoading(openMissesOfFlow(id));
  }

  /** The same after a deletion, which is also noticed outside the flow. Without an id, for all keys. */
  supersedeByDeletion(id?: string): void {
    const strays = id === undefined ? [...this.strays.values()].flat() : this.straysOf(id);
    closeUnlessLoading([...openMissesOfFlow(id), ...selectCallersOwn(strays)]);
  }

  private now(id: string, reader: Reader): Pick<Miss, 'since' | 'turn' | 'floor'> {
    const held = this.table.peek(id) ?? { stamp: 0, turn: 0 };
    const turn = Math.max(this.table.clock.tick() - BACKDATING, Math.floor(held.turn) + 1);
    const floor = reader === 'application' ? Math.max(this.table.floor, held.stamp) : held.stamp;
    return { since: momentOf(this.clock), turn, floor };
  }

  private straysOf(id: string): Miss[] {
    const open = this.strays.peek(id)?.filter(miss => miss.isOpen) ?? [];
    // cache-manager runs one load of a key at a time, so the last one may still be running.
    const lastLoad = open.findLast(miss => miss.reader === 'wrap');
    return open.filter(miss => miss === lastLoad || this.isRecent(miss));
  }

  private isRecent({ since }: Miss): boolean {
    return this.clock.now() - since.at <= this.maxLoadMs;
  }
}

/** The newest first. They may belong to other nodes, as in a test. */
function openMissesOfFlow(id: string | undefined): Miss[] {
  const flow = flows.getStore();
  const misses: Miss[] = [];
  const minDepth = id === undefined || flow instanceof Map ? 0 : (flow?.depths?.get(id) ?? Infinity);
  const lasts = flow instanceof Map ? (id === undefined ? flow.values() : [flow.get(id)]) : [flow];
  for (const last of lasts) {
    for (let miss = last; miss !== undefined && miss.depth >= minDepth; miss = miss.previous)
      if (miss.isOpen && miss.id === (id ?? miss.id)) misses.push(miss);
  }
  return misses;
}

/** A late `set()` may be a write after a load that has failed. A load's own is a fill, however long it has taken. */
function isCallersLoad({ reader, loader }: Miss): boolean {
  const callers = reader === 'wrap' ? captureCallers('application') : [];
  // `wrap()` stores through a function in its own file. It also calls the application, which may write any key.
  const callee = callers[callers.findIndex(site => nameOfSite(site) === loader) - 1];
  return reader === 'interceptor' || (callee !== undefined && loader!.startsWith(`${callee.getFileName()} `));
}

/** The strays that may be the caller's: those of pages, and those that one of the calling functions has awaited. */
function selectCallersOwn(strays: readonly Miss[]): Miss[] {
  const names =
    strays.length === 0 || flows.getStore() instanceof Map ? [] : captureCallers('application').map(nameOfSite);
  return strays.filter(miss => miss.reader === 'interceptor' || miss.awaitedBy.some(name => names.includes(name)));
}

function closeUnlessLoading(misses: readonly Miss[]): void {
  for (const miss of misses) if (miss.reader === 'application') miss.isOpen = false;
}
