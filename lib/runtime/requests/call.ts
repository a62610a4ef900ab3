import { type NodeId, Timer } from '../../engine/index.js';
import { describeValue } from '../base/errors.js';
import type { Meter } from '../statistics/meter.js';
import type { Attempt as AttemptOf } from '../load-balancing/attempts.js';
import type { Query } from './query.js';
import {
  GwyhBusyError,
  GwyhMemberLostError,
  GwyhNoHandlerError,
  GwyhTimeoutError,
  GwyhUnsupportedError,
} from './request-errors.js';
import type { ReplyObserver } from '../messaging/request-types.js';
import type { Waiter } from './wait-list.js';

const FAILURES = {
  none: [GwyhNoHandlerError, 'no matching member serves this name. Check the name, and any zones or tags.'],
  absent: [GwyhMemberLostError, 'the node is not a live member of the cluster. The handler did not run.'],
  lost: [GwyhMemberLostError, 'the node died, left or became unreachable. The handler may have run.'],
  unreachable: [
    GwyhMemberLostError,
    'no matching member answers this node. The handler did not run. Check that it is running, and that UDP passes between the two.',
  ],
  silent: [GwyhTimeoutError, 'no matching member answered this node in time. The handler did not run.'],
  busy: [GwyhBusyError, 'the node is draining or has too many open requests. The handler did not run; try again.'],
  unsupported: [GwyhUnsupportedError, 'the node runs a version without requests. Upgrade it.'],
} as const;

export type Failure = keyof typeof FAILURES;

export function failureError(failure: Failure, name: string, member: NodeId | undefined, label = member): Error {
  const [ErrorClass, problem] = FAILURES[failure];
  return new ErrorClass(name, member, problem, label);
}

/** `first` ends with the first reply. `each` is one member's part of a `requestAll()`. */
export type CallMode = 'first' | 'stream' | 'each';

export type Attempt = AttemptOf<Call>;

export interface CallHost {
  route(call: Call, now: number): number | undefined;
  timeOut(call: Call, now: number): void;
  describe(member: NodeId): string;
  explainAbsence(service: string): string | undefined;
}

/** An open request of this node. */
export class Call implements Waiter {
  readonly timer: Timer;
  attempt: Attempt | undefined;
  /** The second attempt of an idempotent request. The first one to be answered wins. */
  hedge: Attempt | undefined;
  /** Members that must not be asked again, and what happened with the last one. */
  excluded: NodeId[] | undefined;
  refusal: Failure = 'none';
  /** Attempts that have ended, and whose handler may have run. */
  lostAttempts = 0;
  /** Set while the call is on the wait list. */
  waitKey: string | undefined;
  /** Where the call is counted, and whether as backlog. Owned by `CallStatistics`. */
  meter: Meter | undefined;
  isWaiting = false;
  hasReply = false;
  isOver = false;

  constructor(
    private readonly host: CallHost,
    readonly query: Query,
    readonly mode: CallMode,
    readonly observer: ReplyObserver,
  ) {
    this.timer = new Timer(now => host.timeOut(this, now));
  }

  /** Whether another member may run the handler too. Only one more may, since the request itself could be what kills them. */
  get mayRepeat(): boolean {
    const { query } = this;
    return query.isIdempotent && query.member === undefined && !this.hasReply && this.lostAttempts === 0;
  }

  retry(now: number): number | undefined {
    return this.host.route(this, now);
  }

  errorOf(failure: Failure, member = this.query.member ?? this.excluded?.at(-1)): Error {
    const { application, service } = this.query;
    if (failure === 'none' && application !== undefined && member === undefined) {
      const problem = `no matching member of service ${describeValue(application)} serves this name. Check the name, and that the service sets "requests".`;
      return new GwyhNoHandlerError(service.name, undefined, this.host.explainAbsence(application) ?? problem);
    }
    // The other failures promise that no handler ran.
    return failureError(
      this.lostAttempts > 0 ? 'lost' : failure,
      this.query.service.name,
      member,
      member && this.host.describe(member),
    );
  }
}
