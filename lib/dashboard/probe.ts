import type { ProbeArrival } from '../runtime/index.js';
import type { ProbeView } from './snapshot.js';

export class Probe {
  /** By member id. */
  readonly arrivals = new Map<string, ProbeArrival>();
  private readonly sentAt = Date.now();

  /** @param targets the ids of the members that it should reach. */
  constructor(
    private readonly id: string,
    private readonly origin: { readonly id: string; readonly name: string },
    private readonly targets: ReadonlySet<string>,
  ) {}

  record(memberId: string, reported: readonly ProbeArrival[]): void {
    const arrival = reported.find(({ id }) => id === this.id);
    if (arrival !== undefined) this.arrivals.set(memberId, arrival);
  }

  describe(): ProbeView {
    const hops = [...this.targets].flatMap(id => this.arrivals.get(id)?.hops ?? []);
    return {
      originId: this.origin.id,
      originName: this.origin.name,
      sentAt: this.sentAt,
      targets: this.targets.size,
      reached: hops.length,
      maxHops: Math.max(0, ...hops),
    };
  }
}
