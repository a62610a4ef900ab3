import { Fifo } from '../../base/fifo.js';
import type { ZonedRange } from '../../wire/marker-frame.js';
import { sameZones } from '../../wire/segment-frame.js';

/** Max scopes of all streams together, at about 100 bytes each. Enough to describe every cached segment. */
export const MAX_SCOPES = 65_536;

/** Evicts the oldest scopes of all streams. */
export class ScopeBudget {
  private readonly owners = new Fifo<ScopeLog>();

  charge(log: ScopeLog): void {
    this.owners.push(log);
    if (this.owners.length > MAX_SCOPES) this.owners.shift()!.dropFirst();
  }
}

/** Which sequences of one stream are restricted to zones. It outlives the cached segments, because adjacent scopes merge. */
export class ScopeLog {
  /** The last sequence of the markers that this node has passed on. */
  markedUpTo = 0;
  /** When this node last renewed a transit of the stream. */
  renewedAt = -Infinity;
  /** In order and disjoint, from `start` on. */
  private readonly scopes: { first: number; last: number; zones: readonly string[] }[] = [];
  private start = 0;

  constructor(private readonly budget: ScopeBudget) {}

  add(first: number, last: number, zones: readonly string[]): void {
    const { scopes } = this;
    while (first <= last) {
      const index = this.indexOf(first);
      const next = scopes[index];
      if (next !== undefined && next.first <= first) {
        first = next.last + 1;
        continue;
      }
      const end = Math.min(last, (next?.first ?? Infinity) - 1);
      const previous = index > this.start ? scopes[index - 1] : undefined;
      const isAlike = previous !== undefined && sameZones(previous.zones, zones);
      if (isAlike && previous.last === first - 1) previous.last = end;
      else {
        scopes.splice(index, 0, { first, last: end, zones: isAlike ? previous.zones : zones.slice() });
        this.budget.charge(this);
      }
      first = end + 1;
    }
  }

  /** Undefined if the sequence is not known to be restricted. */
  find(sequence: number): ZonedRange | undefined {
    const scope = this.scopes[this.indexOf(sequence)];
    return scope !== undefined && scope.first <= sequence ? scope : undefined;
  }

  /** The first scope that overlaps the range and passes the test. */
  findIn(first: number, last: number, test: (scope: ZonedRange) => boolean): ZonedRange | undefined {
    for (let i = this.indexOf(first); i < this.scopes.length && this.scopes[i]!.first <= last; i++) {
      if (test(this.scopes[i]!)) return this.scopes[i];
    }
    return undefined;
  }

  dropFirst(): void {
    if (2 * ++this.start < this.scopes.length) return;
    this.scopes.splice(0, this.start);
    this.start = 0;
  }

  /** The first scope that ends at or after the sequence. */
  private indexOf(sequence: number): number {
    let low = this.start;
    let high = this.scopes.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.scopes[middle]!.last < sequence) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
