import type { NodeId } from '../../engine/index.js';
import type { Meter } from '../statistics/meter.js';
import type { Meters } from '../statistics/meters.js';
import type { Call } from './call.js';
import type { Directory } from '../directory/directory.js';
import { UNKNOWN_SERVICE } from '../base/reserved-names.js';

/** Counts each of this node's requests once, for the service that was asked last. */
export class CallStatistics {
  constructor(
    private readonly meters: Meters,
    private readonly directory: Directory,
  ) {}

  /** The call was sent to a member, or waits for one. */
  moved(call: Call, member: NodeId | undefined): void {
    const { pattern } = call.query;
    if (pattern === undefined) return;
    this.release(call);
    call.isWaiting = member === undefined;
    const meter = (call.meter = this.meterOf(pattern, member));
    if (call.isWaiting) meter.backlog++;
    else meter.open++;
  }

  /** Must be called before the call records the reply. */
  replied({ hasReply, meter, query }: Call): void {
    if (!hasReply) meter?.countRequest(query.startedAt);
  }

  ended(call: Call, hasFailed: boolean): void {
    if (call.meter === undefined) this.moved(call, call.query.member);
    this.release(call);
    this.replied(call);
    if (hasFailed && call.meter !== undefined) call.meter.errors++;
  }

  sentOneWay(pattern: string | undefined, member: NodeId): void {
    if (pattern !== undefined) this.meterOf(pattern, member).count++;
  }

  private meterOf(pattern: string, member: NodeId | undefined): Meter {
    return this.meters.requested(pattern, member && (this.directory.nameOf(member)?.service ?? UNKNOWN_SERVICE));
  }

  private release({ meter, isWaiting }: Call): void {
    if (meter === undefined) return;
    if (isWaiting) meter.backlog--;
    else meter.open--;
  }
}
