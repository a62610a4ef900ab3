import { clearTimeout, setTimeout } from './system-timers.js';

/** How long a name waits in the queue before it is also resolved directly, ms. */
const BYPASS_MS = 100;

/**
 * Runs one system lookup at a time. By default Node.js runs two `getaddrinfo` calls at once and cannot cancel them, so
 * two unanswered seeds would block every lookup of the application. A name that is held up in the queue is also
 * resolved directly, so that an unanswered seed does not delay the other seeds either.
 */
export class LookupQueue {
  private readonly waiting = new Set<() => Promise<void>>();
  private isRunning = false;

  constructor(
    private readonly systemLookup: (host: string) => Promise<string[]>,
    private readonly directLookup: (host: string, signal: AbortSignal) => Promise<string[]>,
  ) {}

  async resolve(host: string, signal?: AbortSignal): Promise<string[]> {
    signal?.throwIfAborted();
    const settled = new AbortController();
    return new Promise<string[]>((resolve, reject) => {
      // Only the system may declare a name unknown: it has sources besides DNS and the hosts file.
      const bypass = setTimeout(() => this.directLookup(host, settled.signal).then(resolve, () => {}), BYPASS_MS);
      const job = (): Promise<void> => {
        clearTimeout(bypass);
        return this.systemLookup(host).then(resolve, reject);
      };
      const abort = (): void => reject(signal!.reason);
      signal?.addEventListener('abort', abort);
      settled.signal.addEventListener('abort', () => {
        clearTimeout(bypass);
        this.waiting.delete(job);
        signal?.removeEventListener('abort', abort);
      });
      this.waiting.add(job);
      if (!this.isRunning) void this.run();
    }).finally(() => settled.abort());
  }

  private async run(): Promise<void> {
    this.isRunning = true;
    for (const job of this.waiting) await job();
    this.isRunning = false;
  }
}
