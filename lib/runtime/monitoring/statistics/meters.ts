import { DeliveryTable, type WaitingDelivery } from './delivery-table.js';
import { type Clock, type LastError, Meter, type MeterLabels } from './meter.js';
import { PatternLabels } from './pattern-labels.js';
import { OTHER_PATTERNS, type PatternInfo, type PatternStatistics } from './statistics-types.js';

const MAX_HANDLED = 500;
const MAX_SENT = 200;

/** Services whose requests are still told apart once the patterns are not. */
const MAX_OTHERS = 64;

/** Max size of the labels in each table, as JSON. Keeps a status far below the 1 MiB that an inspector accepts. */
const MAX_LABEL_BYTES = 131_072;

/** Max size of all last errors, as JSON, for the same reason. The oldest are left out. */
const MAX_ERROR_BYTES = 65_536;

/** A handler's entry in the statistics. Handlers of the same pattern and group share a meter. */
export interface Listing {
  readonly meter: Meter;
  /** Whether this handler counts the events for all of them. */
  isFirst: boolean;
  remove(): void;
}

/** Meters by key. Once it is full, new keys share a meter. Nothing is evicted, so labels do not churn. */
class MeterTable {
  private readonly meters = new Map<string, Meter>();
  private readonly others = new Map<string, Meter>();
  private bytes = 0;

  constructor(
    private readonly maxSize: number,
    private readonly clock: Clock,
  ) {}

  get all(): Meter[] {
    return [...this.meters.values(), ...this.others.values()];
  }

  get(key: string): Meter | undefined {
    return this.meters.get(key);
  }

  add(key: string, labels: MeterLabels): Meter {
    const freeBytes = MAX_LABEL_BYTES - this.bytes;
    // The pattern of a refused event may be of any length.
    const hasRoom =
      this.meters.size < this.maxSize && labels.pattern.length <= freeBytes && bytesOf(labels) <= freeBytes;
    if (!hasRoom || labels.pattern === OTHER_PATTERNS) return this.otherOf(labels);
    // A copy, because a sliced string would keep its whole parent in memory.
    const meter = new Meter(JSON.parse(JSON.stringify(labels)) as MeterLabels, this.clock);
    this.meters.set(key === labels.pattern ? meter.labels.pattern : key, meter);
    this.bytes += bytesOf(labels);
    return meter;
  }

  delete(key: string): void {
    const meter = this.meters.get(key);
    if (this.meters.delete(key)) this.bytes -= bytesOf(meter!.labels);
  }

  private otherOf({ kind, direction, to }: MeterLabels): Meter {
    const { others } = this;
    if (to !== undefined && others.size >= MAX_OTHERS && !others.has(`to ${to}`)) to = OTHER_PATTERNS;
    const key = to === undefined ? kind : `to ${to}`;
    return others.getOrInsertComputed(
      key,
      () => new Meter({ kind, direction, pattern: OTHER_PATTERNS, to }, this.clock),
    );
  }
}

function bytesOf(value: MeterLabels | LastError): number {
  return Buffer.byteLength(JSON.stringify(value));
}

function latestErrorsOf(meters: readonly Meter[]): Map<Meter, LastError> {
  const errors = meters.flatMap(meter => {
    const error = meter.readLastError();
    return error === undefined ? [] : { meter, error };
  });
  const latest = new Map<Meter, LastError>();
  let bytes = 0;
  for (const { meter, error } of errors.sort((a, b) => a.error.ageMs - b.error.ageMs)) {
    bytes += bytesOf(error);
    if (bytes > MAX_ERROR_BYTES) break;
    latest.set(meter, error);
  }
  return latest;
}

/** A node's statistics per pattern. The tables are separate, so that a flood of patterns fills only its own. */
export class Meters {
  /** Listeners that get events whatever their pattern. */
  readonly catchAlls = new Set<object>();
  private readonly labels = { event: new PatternLabels(), request: new PatternLabels() };
  readonly deliveries = new DeliveryTable(name => this.labels.event.labelOf(name));
  private readonly handled: MeterTable;
  private readonly events: MeterTable;
  private readonly requests: MeterTable;
  private readonly listings = new Map<string, Listing[]>();
  /** Spares most requests the building of a key: the meters of `requests` by pattern, then by service. */
  private readonly requestIndex = new Map<string, Map<string | undefined, Meter>>();

  constructor(clock: Clock) {
    this.handled = new MeterTable(MAX_HANDLED, clock);
    this.events = new MeterTable(MAX_SENT, clock);
    // A pattern takes one meter for its backlog, and one per service.
    this.requests = new MeterTable(2 * MAX_SENT, clock);
  }

  /** Notes a handler of any member, under whose pattern this node counts the messages that it sends. */
  learn({ kind, pattern, wildcards }: PatternInfo): void {
    this.labels[kind].learn(pattern, wildcards);
  }

  addHandler(info: PatternInfo): Listing {
    const { handled, listings } = this;
    this.learn(info);
    const key = JSON.stringify([info.kind, info.pattern, info.queue]);
    const siblings = listings.get(key) ?? [];
    const remove = (): void => {
      if (!siblings.includes(listing)) return;
      siblings.splice(siblings.indexOf(listing), 1);
      if (siblings.length > 0) {
        siblings[0]!.isFirst = true;
        return;
      }
      listings.delete(key);
      handled.delete(key);
    };
    const meter = handled.get(key) ?? handled.add(key, { ...info, direction: 'handled' });
    const listing: Listing = { meter, isFirst: siblings.length === 0, remove };
    siblings.push(listing);
    listings.set(key, siblings);
    return listing;
  }

  emitted(name: string): Meter {
    return this.events.get(name) ?? this.emittedAs(this.labels.event.labelOf(name));
  }

  emittedAs(pattern: string): Meter {
    return this.events.get(pattern) ?? this.events.add(pattern, { kind: 'event', direction: 'sent', pattern });
  }

  /** @param to the service of the member that was chosen, if any. */
  requested(name: string, to: string | undefined): Meter {
    const { requests, requestIndex } = this;
    const pattern = requestIndex.has(name) ? name : this.labels.request.labelOf(name);
    const known = requestIndex.get(pattern)?.get(to);
    if (known !== undefined) return known;
    const meter = requests.add(JSON.stringify([pattern, to]), { kind: 'request', direction: 'sent', pattern, to });
    if (meter.labels.pattern !== OTHER_PATTERNS) {
      requestIndex.set(meter.labels.pattern, (requestIndex.get(pattern) ?? new Map<string, Meter>()).set(to, meter));
    }
    return meter;
  }

  /** @param waiting the node's events that become the backlog of their patterns. */
  read(waiting: readonly WaitingDelivery[] = []): PatternStatistics[] {
    for (const meter of this.events.all) meter.backlog = 0;
    for (const { pattern } of waiting) this.emitted(pattern).backlog++;
    const sent = [...this.events.all, ...this.requests.all].filter(
      ({ count, errors, open, backlog }) => count + errors + open + backlog > 0,
    );
    const meters = [...this.handled.all, ...sent];
    const errors = latestErrorsOf(meters);
    return meters.map(meter => ({ ...meter.read(), ...(errors.has(meter) && { lastError: errors.get(meter) }) }));
  }
}
