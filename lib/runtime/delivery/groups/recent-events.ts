import { Fifo } from '../../../engine/index.js';
import { DiscardedEvents } from '../log/discarded-events.js';

const PAGE_BYTES = 65_536;
const PAGE_EVENTS = 1_024;

interface RecentEvent {
  readonly sequence: number;
  readonly at: number;
  readonly pattern: string;
  readonly zones: readonly string[] | undefined;
  readonly payload: Uint8Array;
}

/** Consecutive events, in parallel arrays so that adding one allocates nothing. */
interface Page {
  readonly bytes: Uint8Array;
  readonly ends: number[];
  readonly times: number[];
  readonly patterns: string[];
  readonly zones: (readonly string[] | undefined)[];
  firstSequence: number;
  count: number;
}

/** Numbers this node's events and keeps the latest, for groups that it does not know of yet. */
export class RecentEvents {
  /** The events that were discarded for their age or the limit. */
  readonly discarded = new DiscardedEvents();
  private lastSequence = 0;
  private bytes = 0;
  private readonly pages = new Fifo<Page>();
  private current: Page | undefined;
  private spare: Page | undefined;

  /** @param maxBytes how much to keep now. Asked once per page. */
  constructor(private readonly maxBytes: () => number) {}

  /** When the last event of the oldest page was emitted. Infinity if there is none. */
  get oldestPageAt(): number {
    const page = this.pages.peek();
    return page === undefined ? Infinity : page.times[page.count - 1]!;
  }

  get isEmpty(): boolean {
    return this.current === undefined;
  }

  get hasEmitted(): boolean {
    return this.lastSequence > 0;
  }

  /** Copies the payload, and returns the event's sequence number. */
  add(pattern: string, zones: readonly string[] | undefined, payload: Uint8Array, now: number): number {
    let page = this.current;
    let start = page === undefined ? 0 : page.ends[page.count - 1]!;
    if (page === undefined || page.count === PAGE_EVENTS || start + payload.length > page.bytes.length) {
      page = this.addPage(payload.length);
      start = 0;
    }
    const index = page.count++;
    page.bytes.set(payload, start);
    page.ends[index] = start + payload.length;
    page.times[index] = now;
    page.patterns[index] = pattern;
    page.zones[index] = zones;
    return ++this.lastSequence;
  }

  /** Visits the events since a time, oldest first. The payload is valid during the call. */
  forEach(since: number, visit: (event: RecentEvent) => void): void {
    this.pages.forEach(({ bytes, ends, times, patterns, zones, firstSequence, count }) => {
      for (let i = 0; i < count; i++) {
        if (times[i]! < since) continue;
        const payload = bytes.subarray(ends[i - 1] ?? 0, ends[i]);
        visit({ sequence: firstSequence + i, at: times[i]!, pattern: patterns[i]!, zones: zones[i], payload });
      }
    });
  }

  /** The patterns of the events before a time, discarded ones included. */
  patternsBefore(time: number): string[] {
    const found = new Set(
      this.discarded.patterns.filter(pattern => this.discarded.count(pattern, -Infinity, time) > 0),
    );
    this.pages.forEach(({ times, patterns, count }) => {
      for (let i = 0; i < count && times[i]! < time; i++) found.add(patterns[i]!);
    });
    return [...found];
  }

  /** Discards the pages whose events were all emitted up to that time. */
  expire(until: number): void {
    while (this.oldestPageAt <= until) this.discardPage();
    if (this.pages.length === 0) this.current = this.spare = undefined;
  }

  clear(): void {
    this.pages.clear();
    this.discarded.clear();
    this.bytes = 0;
    this.current = this.spare = undefined;
  }

  private addPage(payloadBytes: number): Page {
    const size = Math.max(PAGE_BYTES, payloadBytes);
    const maxBytes = this.maxBytes();
    while (this.pages.length > 0 && this.bytes + size > maxBytes) this.discardPage();
    const { spare } = this;
    const fits = spare !== undefined && spare.bytes.length >= size && spare.bytes.length <= 2 * size;
    const page: Page = fits
      ? spare
      : { bytes: new Uint8Array(size), ends: [], times: [], patterns: [], zones: [], firstSequence: 0, count: 0 };
    this.spare = undefined;
    page.firstSequence = this.lastSequence + 1;
    page.count = 0;
    this.pages.push(page);
    this.bytes += page.bytes.length;
    return (this.current = page);
  }

  private discardPage(): void {
    const page = (this.spare = this.pages.shift()!);
    this.bytes -= page.bytes.length;
    for (let i = 0; i < page.count; i++) this.discarded.add(page.patterns[i]!, page.times[i]!);
  }
}
