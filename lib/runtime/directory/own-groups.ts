import { GwyhOptionsError } from '../base/errors.js';
import type { IncomingRequest, MemberIdentity, RequestHandler, ServeOptions } from '../messaging/request-types.js';
import { type GroupMessage, NO_GROUP } from '../messaging/group-messages.js';
import { GROUP_NAMESPACE } from '../base/reserved-names.js';
import type { AttemptRule } from './handling.js';
import { LaneInterest, type Patterns } from './interest.js';

export interface GroupPattern {
  readonly group: string;
  readonly pattern: string;
  readonly wildcards: boolean;
  readonly attempts: number;
}

/** An event that this node was chosen for. It is open until one of its methods has ended it. */
export interface IncomingGroupEvent {
  readonly from: MemberIdentity;
  /** Set for an event from the emitter's log, which shares the limits of broadcasts. The emitter does not send it again. */
  readonly isLogged?: boolean;
  /** Its handlers start. Returns false, and ends the event, if the emitter has withdrawn it. */
  begin(): boolean;
  /** Tells the emitter that the handlers have ended. */
  end(hasFailed: boolean): void;
  /** Tells the emitter that no handler has run, and none will. */
  drop(): void;
  /** Has the emitter choose another member. Returns false, and leaves the event open, if the emitter is gone. */
  handBack(): boolean;
}

/** Returns false to refuse the event. Must not throw. */
export type GroupListener = (message: GroupMessage, event: IncomingGroupEvent) => boolean;

/** The queue groups that this node is a member of. They can be joined before the node starts. */
export class OwnGroups {
  /** Called once for all patterns of a `join()`, so that the node's own waiting events keep their order. */
  onChange: (() => void) | undefined;
  onPlainChange: (() => void) | undefined;
  attempts: readonly AttemptRule[] = [];
  private readonly listeners = new Map<string, GroupListener>();
  /** One for each server with handlers outside groups. */
  private readonly plainListeners = new Map<GroupListener, LaneInterest>();

  constructor(
    private readonly services: {
      add(name: string, handler: RequestHandler, options: ServeOptions, extraBytes: number): () => void;
      changed(): void;
    },
  ) {}

  get isEmpty(): boolean {
    return this.listeners.size === 0;
  }

  /** The patterns of the handlers outside groups, if there are any. */
  get plain(): Patterns | undefined {
    const all = [...this.plainListeners.values()].map(({ patterns }) => patterns!);
    return all[0] && { names: all.flatMap(each => each.names), wildcards: all.flatMap(each => each.wildcards) };
  }

  listenerOf({ group, pattern }: Pick<GroupMessage, 'group' | 'pattern'>): GroupListener | undefined {
    if (group !== NO_GROUP) return this.listeners.get(group);
    const found: GroupListener[] = [];
    for (const [listener, interest] of this.plainListeners) if (interest.matches(pattern)) found.push(listener);
    return found.length > 1 ? combine(found) : found[0];
  }

  /** Passes the listener the events for this node's service that handlers outside groups take. No patterns remove it. */
  listen(listener: GroupListener, patterns?: Patterns): void {
    if (patterns?.names.length || patterns?.wildcards.length)
      this.plainListeners.set(listener, new LaneInterest(0, patterns));
    else if (!this.plainListeners.delete(listener)) return;
    this.services.changed();
    this.onPlainChange?.();
  }

  /** Advertises all patterns, or none and throws a GwyhOptionsError. Returns a function that withdraws them. */
  join(patterns: readonly GroupPattern[], listener: GroupListener): () => void {
    const taken = patterns.find(({ group }) => this.listeners.has(group));
    if (taken !== undefined) {
      throw new GwyhOptionsError('queue', taken.group, 'another server on this node has joined it. Use one server.');
    }
    const removers: (() => void)[] = [];
    const retried = new Set(patterns.filter(({ attempts }) => attempts > 1).map(({ group }) => group));
    const leave = (): void => {
      this.attempts = this.attempts.filter(([group]) => !retried.has(group));
      for (const remove of removers) remove();
      for (const { group } of patterns) this.listeners.delete(group);
      this.onChange?.();
    };
    try {
      for (const { group, pattern, wildcards, attempts } of patterns) {
        const rule: AttemptRule = [group, pattern, wildcards, attempts];
        const ruleBytes = retried.has(group) ? Buffer.byteLength(JSON.stringify(rule)) + 1 : 0;
        if (retried.has(group)) this.attempts = [...this.attempts, rule];
        removers.push(
          this.services.add(pattern, rejectRequest, { namespace: GROUP_NAMESPACE + group, wildcards }, ruleBytes),
        );
        this.listeners.set(group, listener);
      }
    } catch (error) {
      leave();
      throw error;
    }
    this.onChange?.();
    return leave;
  }
}

/** The event ends when all listeners have ended it, and fails unless all have run it. */
function combine(listeners: readonly GroupListener[]): GroupListener {
  return (message, event) => {
    const failures: boolean[] = [];
    const end = (hasFailed: boolean): void => {
      if (failures.push(hasFailed) === listeners.length) event.end(failures.includes(true));
    };
    const part = { ...event, end, drop: () => end(true) };
    for (const listener of listeners) if (!listener(message, part)) end(true);
    return true;
  };
}

function rejectRequest(request: IncomingRequest): void {
  request.fail('This name belongs to a queue group. Use emit().');
}
