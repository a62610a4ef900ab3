import type { ReplyObserver } from '../messaging/request-types.js';

/**
 * Makes a call that can be aborted, or that has to wait for the node to start. Returns a function that cancels it.
 *
 * @param call Starts the call and returns a function that cancels it. May throw.
 */
export function deferCall(
  starting: Promise<void> | undefined,
  signal: AbortSignal | undefined,
  observer: ReplyObserver,
  call: (observer: ReplyObserver) => () => void,
): () => void {
  let isOver = false;
  let cancelCall: (() => void) | undefined;
  const cancel = (): void => {
    isOver = true;
    signal?.removeEventListener('abort', abort);
    cancelCall?.();
  };
  const end = (notify: () => void): void => {
    if (isOver) return;
    cancel();
    notify();
  };
  const error = (reason: unknown): void => end(() => observer.error(reason as Error));
  const complete: ReplyObserver['complete'] = member => end(() => observer.complete(member));
  const abort = (): void => error(signal!.reason);
  const start = (): void => {
    if (isOver) return;
    try {
      cancelCall = call({ next: (payload, member) => observer.next(payload, member), error, complete });
    } catch (thrown) {
      error(thrown);
    }
  };
  signal?.addEventListener('abort', abort);
  if (starting === undefined) start();
  else starting.then(start, error);
  return cancel;
}
