import type { NodeId } from '../../../engine/index.js';
import { type Clock, Coalescer, type WarningCode } from '../../../shared/index.js';
import type { MemberLabels } from './member-labels.js';

/** Min time between two summaries, ms. */
const INTERVAL_MS = 30_000;

/** How long a summary waits for further members, and for their names, ms. */
const COLLECT_MS = 250;

/** A summary names this many members, and counts the rest. */
const MAX_NAMED = 3;

export type LeftBehindReason = 'slow' | 'silent';

/** What to say after each member's name. */
type Notes = Map<NodeId, string>;

/** Logs, on both sides, that an emitter has stopped waiting for a listener. Each side logs one summary per interval. */
export class LeftBehindWarnings {
  private readonly listeners: Coalescer<Notes>;
  private readonly origins: Coalescer<Notes>;
  private readonly stopped: Coalescer<Notes>;

  constructor(
    private readonly clock: Clock,
    private readonly labels: Pick<MemberLabels, 'nameOf' | 'fetchName' | 'warn'>,
  ) {
    this.listeners = this.summarize(
      'GWYH_EVENT_LISTENER_LEFT_BEHIND',
      '. emit() no longer waits for such a listener, so it may miss events. Check its network, CPU and handlers, ' +
        'or emit more slowly.',
    );
    this.origins = this.summarize(
      'GWYH_EVENT_LISTENER_LEFT_BEHIND',
      ', which did not keep up and may miss events. Check its network, CPU and handlers, and raise "concurrency" ' +
        'if the handlers wait for I/O.',
    );
    this.stopped = this.summarize(
      'GWYH_EVENT_DISCARDED',
      '. Those events were discarded. Use a queue group for work that must be done, or emit more slowly.',
    );
  }

  listenerLeftBehind(id: NodeId, reason: LeftBehindReason): void {
    const cause = reason === 'slow' ? 'is too slow' : 'has stopped answering';
    this.listeners.add(new Map([[id, `${cause} and was left behind`]]));
  }

  listenerStopped(id: NodeId, events: number): void {
    this.stopped.add(new Map([[id, `stopped listening with ${events} event${events === 1 ? '' : 's'} outstanding`]]));
  }

  leftBehind(origin: NodeId): void {
    this.origins.add(new Map([[origin, 'has stopped waiting for this node']]));
  }

  reportPending(): void {
    this.listeners.reportPending();
    this.origins.reportPending();
    this.stopped.reportPending();
  }

  private summarize(code: WarningCode, ending: string): Coalescer<Notes> {
    const { labels } = this;
    return new Coalescer<Notes>(this.clock, {
      collectMs: COLLECT_MS,
      intervalMs: INTERVAL_MS,
      merge(pending = new Map(), next) {
        for (const [id, note] of next) {
          if (pending.size < MAX_NAMED && !pending.has(id)) labels.fetchName(id);
          pending.set(id, note);
        }
        return pending;
      },
      emit(notes) {
        const named = [...notes].slice(0, MAX_NAMED).map(([id, note]) => `${labels.nameOf(id)} ${note}`);
        const more = notes.size > MAX_NAMED ? ` (and ${notes.size - MAX_NAMED} more like this)` : '';
        labels.warn(code, named.join('; ') + more + ending);
      },
    });
  }
}
