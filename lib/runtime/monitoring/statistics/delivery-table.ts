import { DeliveryBacklog, type Wait } from './delivery-backlog.js';
import { type DeliveryStatistics, OTHER_PATTERNS } from './statistics-types.js';

const MAX_ENTRIES = 400;

/** Groups and services that are still told apart once the patterns are not. */
const MAX_OTHERS = 64;

/** Max size of the labels, as JSON. Keeps a status below the 1 MiB that an inspector accepts. */
const MAX_LABEL_BYTES = 65_536;

/** Entries that name their busiest key, for the same reason. */
const MAX_KEYS = 32;

const EMPTY = new DeliveryBacklog();

/** The events of one pattern for one queue group, one service, or one group of a service. */
export interface Recipient {
  readonly pattern: string;
  readonly group?: string | undefined;
  readonly service?: string | undefined;
}

/** An event that is unfinished, and not running. */
export interface WaitingDelivery extends Recipient, Wait {}

interface Entry extends Pick<DeliveryStatistics, 'pattern' | 'queue' | 'service'> {
  addressed: number;
  readonly givenUp: Record<string, number>;
}

/** What became of a node's events, by recipient. Once it is full, new patterns share an entry. Nothing is evicted. */
export class DeliveryTable {
  private readonly entries = new Map<string, Entry>();
  private bytes = 0;
  private others = 0;

  /** @param labelOf gives the pattern under which an event of this name is counted. */
  constructor(private readonly labelOf = (name: string): string => name) {}

  countAddressed(pattern: string, service: string): void {
    this.entryOf({ pattern, service }).addressed++;
  }

  countGivenUp(recipient: Recipient, reason: string, count: number): void {
    const { givenUp } = this.entryOf(recipient);
    givenUp[reason] = (givenUp[reason] ?? 0) + count;
  }

  read(events: readonly WaitingDelivery[]): DeliveryStatistics[] {
    const backlogs = new Map<Entry, DeliveryBacklog>();
    let previous: Recipient | undefined;
    let backlog = EMPTY;
    for (const event of events) {
      // A backlog comes in long runs for one recipient, which need only one look-up.
      if (event.pattern !== previous?.pattern || event.group !== previous.group || event.service !== previous.service) {
        const entry = this.entryOf(event);
        backlog = backlogs.getOrInsertComputed(entry, () => new DeliveryBacklog());
      }
      previous = event;
      backlog.add(event);
    }
    const named = new Set([...backlogs.values()].sort((a, b) => b.waitingForKey - a.waitingForKey).slice(0, MAX_KEYS));
    return [...this.entries.values()].map(entry => {
      const own = backlogs.get(entry) ?? EMPTY;
      const { waiting, waitingForKey, oldestMs, retrying } = own;
      return {
        ...entry,
        givenUp: { ...entry.givenUp },
        waiting,
        oldestMs,
        retrying,
        ...(waitingForKey > 0 && { waitingForKey }),
        ...(waitingForKey > 0 && named.has(own) && { busiestKey: own.findBusiestKey() }),
      };
    });
  }

  private entryOf(recipient: Recipient): Entry {
    const known = this.entries.get(keyOf(recipient));
    if (known !== undefined) return known;
    const { pattern, group, service } = recipient;
    const label = pattern === OTHER_PATTERNS ? pattern : this.labelOf(pattern);
    if (label !== pattern) return this.entryOf({ pattern: label, group, service });
    if (pattern === OTHER_PATTERNS) {
      const isCatchAll = !group && service === undefined;
      if (this.others >= MAX_OTHERS && !isCatchAll) return this.entryOf({ pattern });
      this.others++;
      return this.add(recipient);
    }
    const bytes = this.bytes + Buffer.byteLength(JSON.stringify([pattern, group, service]));
    if (this.entries.size >= MAX_ENTRIES || bytes > MAX_LABEL_BYTES)
      return this.entryOf({ pattern: OTHER_PATTERNS, group, service });
    this.bytes = bytes;
    return this.add(recipient);
  }

  private add({ pattern, group, service }: Recipient): Entry {
    // A copy, because a sliced string would keep its whole parent in memory.
    const labels = JSON.parse(JSON.stringify({ pattern, queue: group || undefined, service })) as Entry;
    const entry = { ...labels, addressed: 0, givenUp: {} };
    this.entries.set(keyOf({ ...labels, group: labels.queue }), entry);
    return entry;
  }
}

/** Names of groups and services have no control characters. */
function keyOf({ pattern, group = '', service = '' }: Recipient): string {
  return `${group}\0${service}\0${pattern}`;
}
