import { describeError, type HandlerFailure, NO_GROUP } from '../../../runtime/internal.js';
import { describeValue, type Log } from '../../../shared/index.js';
import type { GwyhContext } from '../../context/gwyh.context.js';
import { describeHandlerError, summarizeError } from '../errors/handler-errors.js';
import type { Retries } from './retries.js';

/** What one of an event's handlers has thrown, before any filter. */
export interface Thrown extends Pick<Retries, 'retryIf'> {
  readonly error: unknown;
}

export interface FailedAttempt {
  readonly context: GwyhContext;
  readonly group: string;
  readonly attempts: number;
  /** At least one. */
  readonly thrown: readonly Thrown[];
}

/** Logs the attempt, and returns what its owner is told. The event is retried if any failed handler wants that. */
export async function reportFailedAttempt(attempt: FailedAttempt, logger: Log): Promise<HandlerFailure> {
  const { context, group, attempts, thrown } = attempt;
  const subject = `Event ${describeValue(context.getPattern())} with id ${context.getEventId()}`;
  const isRetryable = async ({ error, retryIf }: Thrown): Promise<unknown> => {
    try {
      return retryIf === undefined || (await retryIf(error));
    } catch (fault) {
      logger.error(
        'GWYH_EVENT_LISTENER_FAILED',
        `${subject} may be retried, because "retryIf" has thrown: ${describeHandlerError(fault)}`,
        fault,
      );
      return true;
    }
  };
  const verdicts = await Promise.all(thrown.map(isRetryable));
  const retryable = thrown.find((_, i) => verdicts[i]);
  const failure = { ...summarizeError((retryable ?? thrown[0]!).error), isFinal: retryable === undefined };
  const place = group === NO_GROUP ? '' : ` in queue group ${describeValue(group)}`;
  const count = attempts > 1 ? `, in attempt ${context.getAttempt()} of ${attempts}` : '';
  const verdict = failure.isFinal ? ', and "retryIf" ruled out a retry' : '';
  logger.error('GWYH_HANDLER_FAILED', `${subject} failed${place}${count}${verdict}: ${describeError(failure)}`);
  return failure;
}
