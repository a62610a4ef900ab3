import { isObservable, Observable } from 'rxjs';
import type { HandlerEnclosure, HandlerEnding } from '../../shared/index.js';

/** Runs the pipes and the controller's method. */
export type CallHandler = () => Promise<unknown>;

/** Tells an enclosure when a handler replies and ends, and holds the reply back for it. */
export class EnclosedCall {
  /** An interceptor may call the method several times, or reply before it has ended, as `timeout()` does. */
  private runningMethods = 0;
  /** Set when the outermost interceptor has ended. */
  private ending: HandlerEnding | undefined;

  constructor(private readonly enclosure: HandlerEnclosure) {}

  /** Returns the method to pass to interceptors. */
  watch(method: CallHandler): CallHandler {
    const onEnd = (): void => {
      this.runningMethods--;
      if (this.ending !== undefined) void this.end(this.ending);
    };
    return () => {
      const result = method();
      this.runningMethods++;
      result.then(onEnd, onEnd);
      return result;
    };
  }

  /** @param intercept resolves with the reply, or with an Observable of replies. */
  run(intercept: () => Promise<unknown>): Promise<unknown> {
    return this.enclosure.run(intercept).then(
      result => {
        if (isObservable(result)) return this.enclose(result);
        return this.end('completed')?.then(() => result) ?? result;
      },
      async (error: unknown) => {
        await this.end('interrupted');
        throw error;
      },
    );
  }

  private enclose(replies: Observable<unknown>): Observable<unknown> {
    return new Observable(subscriber => {
      let hasReplied = false;
      let held: Promise<unknown> | undefined;
      const passInOrder = (wait: Promise<unknown> | undefined, pass: () => void): void => {
        if (wait === undefined && held === undefined) pass();
        else held = Promise.allSettled([held, wait]).then(pass);
      };
      const subscription = this.enclosure.run(() =>
        replies.subscribe({
          // A gateway or a microservice sends a value without waiting for the completion.
          next: value => {
            const wait = hasReplied ? undefined : this.enclosure.beforeReply();
            hasReplied = true;
            passInOrder(wait, () => subscriber.next(value));
          },
          error: error => passInOrder(this.end('interrupted'), () => subscriber.error(error)),
          complete: () => passInOrder(this.end('completed'), () => subscriber.complete()),
        }),
      );
      return () => {
        if (this.ending === undefined) void this.end('interrupted');
        subscription.unsubscribe();
      };
    });
  }

  private end(ending: HandlerEnding): Promise<unknown> | undefined {
    this.ending = ending;
    return this.runningMethods === 0 ? this.enclosure.end(ending) : this.enclosure.beforeReply();
  }
}
