import type { HandlerBacklog, HandlerQueue } from '../../../runtime/internal.js';

/** Lets one event of each key proceed at a time. Holds nothing for a key without unfinished events. */
export class KeyLocks {
  /** A key gets a queue only when a second event comes. */
  private readonly locked = new Map<string, HandlerQueue | undefined>();

  /** @param maxWaitMs the wait that raises `missed`. */
  constructor(
    private readonly backlog: HandlerBacklog,
    private readonly maxWaitMs?: number,
  ) {}

  /** The queue that an event of this key has to wait in, if any. */
  queueOf(key: string): HandlerQueue | undefined {
    if (!this.locked.has(key)) return undefined;
    const known = this.locked.get(key);
    if (known !== undefined) return known.isBusy ? known : undefined;
    const queue = this.backlog.createKeyQueue(key, this.maxWaitMs);
    queue.begin();
    queue.line.watch(() => this.forget(key, queue));
    this.locked.set(key, queue);
    return queue;
  }

  /** Requires that the key has no `queueOf()`. Returns the function that unlocks it, and starts its next event. */
  lock(key: string): () => void {
    const queue = this.locked.get(key);
    if (queue === undefined) this.locked.set(key, undefined);
    else queue.begin();
    return () => this.unlock(key);
  }

  private unlock(key: string): void {
    const queue = this.locked.get(key);
    if (queue === undefined) this.locked.delete(key);
    else queue.end();
  }

  /** The key's queue is idle. */
  private forget(key: string, queue: HandlerQueue): void {
    if (this.locked.get(key) === queue) this.locked.delete(key);
  }
}
