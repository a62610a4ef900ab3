import type { MemberEvent, NodeId } from '../../engine/index.js';
import type { Clock } from '../base/coalescer.js';

/** A member that is down gets this long to return, ms. In an outage of 12 s, it can be down for almost 9 s. */
const RETURN_MS = 10_000;

export interface SilentDeparture {
  readonly id: NodeId;
  readonly name: string;
  /** Whether it is known to belong to this node's service. One that dies at its start is not. */
  readonly isReplica: boolean;
  readonly hasAnnouncedEnd: boolean;
}

interface SilentDeparturesHost {
  describe(id: NodeId): Pick<SilentDeparture, 'name' | 'isReplica'>;
  isMissing(id: NodeId): boolean;
  report(departure: SilentDeparture): void;
}

/**
 * Reports a member that has gone without a leave, and has not returned soon. If it may still run beyond a partition, it
 * is reported again when it is no longer expected back.
 */
export class SilentDepartures {
  /** When the node last stopped expecting a member back, whose last events will therefore never arrive. */
  givenUpAt = -Infinity;
  private readonly timers = new Map<NodeId, () => void>();
  private readonly expected = new Map<NodeId, SilentDeparture>();

  constructor(
    private readonly clock: Clock,
    private readonly host: SilentDeparturesHost,
  ) {}

  memberChanged({ type, member: { id, state } }: MemberEvent): void {
    if (type === 'suspect') return;
    this.timers.get(id)?.();
    this.timers.delete(id);
    this.expected.delete(id);
    if (type === 'up' || state === 'left') return;
    // A member that goes down after it has announced its end comes as `left`.
    const departure = { id, ...this.host.describe(id), hasAnnouncedEnd: type === 'left' };
    const cancel = this.clock.schedule(this.clock.now() + RETURN_MS, () => {
      this.timers.delete(id);
      this.report(departure);
    });
    this.timers.set(id, cancel);
  }

  /** Call after each review of the lost members. */
  review(): void {
    for (const [id, departure] of this.expected) if (!this.host.isMissing(id)) this.report(departure);
  }

  stop(): void {
    for (const cancel of this.timers.values()) cancel();
  }

  private report(departure: SilentDeparture): void {
    const isExpected = this.host.isMissing(departure.id);
    if (isExpected) this.expected.set(departure.id, departure);
    else this.expected.delete(departure.id);
    if (!isExpected && !departure.hasAnnouncedEnd) this.givenUpAt = this.clock.now();
    this.host.report(departure);
  }
}
