/** Surrounds one call of a route, resolver or message handler, with its interceptors. Its promises never reject. */
export interface HandlerEnclosure {
  /** Runs a part of the call. */
  run<Result>(work: () => Result): Result;
  /** A reply is about to leave, but the call goes on. Returns a promise if the reply must wait. */
  beforeReply(): Promise<unknown> | undefined;
  /** Returns a promise if the reply must wait. Only the first call counts. */
  end(ending: HandlerEnding): Promise<unknown> | undefined;
}

/** After an error or a cancellation, work that the handler has started may still be running. */
export type HandlerEnding = 'completed' | 'interrupted';

export type BeginEnclosure = () => HandlerEnclosure;
