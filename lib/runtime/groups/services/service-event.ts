import { type NodeId, Timer } from '../../../engine/index.js';
import { describeValue } from '../../../shared/index.js';
import { encodeGroupMessage, groupEventId, type HandlerError, NO_GROUP } from '../../messaging/group-messages.js';
import type { LoggedEvent, ReplicaOutcome } from './replica-outcomes.js';
import type { DeliveryParts } from '../../delivery/messages/delivery-parts.js';
import { GwyhDeliveryError } from '../base/delivery-error.js';
import { EVENT_OVERHEAD_BYTES, type EventTracker, type Failure, type GroupEvent } from '../owner/outgoing-event.js';
import { explainLoss, type Loss, type LostEvents } from '../base/lost-events.js';
import type { ServiceAddress } from '../../delivery/log/topic.js';

/** The failures that an error's message names. */
const MAX_NAMED = 4;

export interface ServiceEventHost {
  readonly parts: Pick<DeliveryParts, 'labels' | 'messenger' | 'meters' | 'scheduler'>;
  readonly lost: LostEvents;
  expire(event: ServiceEvent): void;
  returned(event: ServiceEvent): void;
  finished(event: ServiceEvent): void;
}

/** More than the copy for a group takes, so that a full queue fits when the service appears. */
export function bytesToHold(payload: Uint8Array): number {
  return payload.length + 2 * EVENT_OVERHEAD_BYTES;
}

/** An event for one service. Collects the outcomes of its recipients, and reports them. */
export class ServiceEvent implements EventTracker {
  readonly sequence: number;
  readonly emittedAt: number;
  /** The message that replicas get, and a view of the caller's payload in it. */
  readonly body: Uint8Array;
  readonly payload: Uint8Array;
  readonly copies: EventTracker['copies'] = new Set();
  /** Set while it has a place in the log. */
  logged: LoggedEvent | undefined;
  readonly timer = new Timer(() => this.host.expire(this));
  private readonly caller: PromiseWithResolvers<void> | undefined;
  /** The recipients whose outcome is not known yet. */
  private open = 0;
  /** The recipients outside groups that have not refused the event. */
  private replicas = 0;
  private hasRun = false;
  private readonly losses: Loss[] = [];

  /** Copies the payload. */
  constructor(
    readonly address: ServiceAddress,
    emitted: GroupEvent,
    readonly confirm: boolean,
    private readonly host: ServiceEventHost,
  ) {
    this.sequence = emitted.sequence;
    this.emittedAt = host.parts.scheduler.now();
    this.body = encodeGroupMessage({ ...emitted, group: NO_GROUP, attempt: 1, pattern: address.pattern });
    this.payload = this.body.subarray(this.body.length - emitted.payload.length);
    if (confirm) this.caller = Promise.withResolvers();
  }

  /** What the caller of a confirmed event awaits. */
  get outcome(): Promise<void> | undefined {
    return this.caller?.promise;
  }

  get bytes(): number {
    return bytesToHold(this.payload);
  }

  /** A replica that is no recipient, such as one that is starting, may have got the event from the log. */
  get mayHaveRun(): boolean {
    return this.hasRun || this.losses.some(loss => loss.mayHaveRun) || this.logged?.entry.mayHaveRun === true;
  }

  /** Begins the wait for so many outcomes, of which some may be those of groups. */
  expect(outcomes: number, groups = 0): void {
    this.open = outcomes;
    this.replicas = outcomes - groups;
  }

  /** Takes the outcome of one recipient. */
  settle(failure?: Failure): void {
    if (failure === undefined) this.hasRun = true;
    else {
      const { address, sequence, payload, confirm } = this;
      const { service, pattern } = address;
      // Handlers outside groups have one attempt, and a group counts its own.
      const attempts = failure.mayHaveRun ? 1 : 0;
      const loss = { service, pattern, sequence, payload, confirm, mayHaveRun: false, attempts, ...failure };
      this.losses.push({ ...loss, payload: undefined });
      this.host.lost.add(loss);
    }
    this.countOutcome();
  }

  /** Takes the outcome of a replica's plain handlers. If all replicas refuse, no group makes up for that. */
  settleAt(member: NodeId, outcome: ReplicaOutcome, mayHaveRun: boolean, error?: HandlerError): void {
    const isUnsettled = this.open === 1 && !this.hasRun && this.losses.length === 0;
    const wasNotTaken = outcome === 'refused' || outcome === 'memberLost';
    if (outcome === 'done') this.settle();
    else if (isUnsettled && wasNotTaken && !mayHaveRun && !this.mayHaveRun) this.host.returned(this);
    else if (outcome !== 'refused') this.settle({ reason: outcome, member, mayHaveRun, error });
    else if (--this.replicas > 0) this.countOutcome();
    else this.settle({ reason: 'memberLost', member, mayHaveRun: this.logged?.entry.mayHaveRun === true });
  }

  private countOutcome(): void {
    this.open--;
    if (this.open === 0) this.finish();
  }

  private finish(): void {
    const { caller, losses, mayHaveRun } = this;
    const { scheduler, meters, labels, messenger } = this.host.parts;
    const { service, pattern } = this.address;
    scheduler.cancel(this.timer);
    this.host.finished(this);
    if (caller === undefined) return;
    if (losses.length === 0) {
      // The client counts the emits that fail.
      meters.emitted(pattern).count++;
      return caller.resolve();
    }
    // Groups come first, whichever answer arrived first.
    losses.sort((a, b) => Number(a.group === undefined) - Number(b.group === undefined));
    const problems = losses.slice(0, MAX_NAMED).map(loss => {
      const place = [
        loss.group && `in queue group ${describeValue(loss.group)}`,
        loss.member && `at ${labels.nameOf(loss.member)}`,
      ];
      return [...place.filter(Boolean), explainLoss(loss)].join(', ');
    });
    const failures = losses.map(({ group, member, reason, mayHaveRun }) => ({ group, member, reason, mayHaveRun }));
    const details = {
      eventId: groupEventId(messenger.self.id, this.sequence),
      attempts: Math.max(...losses.map(({ attempts = 0 }) => attempts)),
      error: losses.findLast(({ error }) => error !== undefined)?.error,
    };
    caller.reject(new GwyhDeliveryError(pattern, service, failures, mayHaveRun, problems.join(' Also, '), details));
  }
}
