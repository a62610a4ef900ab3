import { GROUP_NAMESPACE, GwyhOptionsError } from '../../../shared/index.js';
import type { IncomingRequest, MemberIdentity, RequestHandler, ServeOptions } from '../../messaging/request-types.js';
import { type GroupMessage, type HandlerFailure, NO_GROUP } from '../../messaging/group-messages.js';
import type { WaitingLine } from '../../messaging/waiting-line.js';
import type { AttemptRule, Backoff } from './handling.js';
import { LaneInterest, type Patterns } from './interest.js';

export interface GroupPattern {
  readonly group: string;
  readonly pattern: string;
  readonly wildcards: boolean;
  readonly attempts: number;
  readonly backoff?: Backoff | undefined;
}

/** An event that this node was chosen for. It is open until one of its methods has ended it, or its owner takes it back. */
export interface IncomingGroupEvent {
  /** The emitter. */
  readonly from: MemberIdentity;
  /** Set for an event from the emitter's log, which shares the limits of broadcasts. The emitter does not send it again. */
  readonly isLogged?: boolean | undefined;
  /** The listener's message. After `wait()`, its payload is a copy that keeps no larger buffer in memory. */
  readonly message: GroupMessage;
  /** It has to wait for a free handler. @param remove called if the owner takes it back. */
  wait(line: WaitingLine, remove: () => void): void;
  /** Its handlers start. Returns false if it has ended. */
  begin(): boolean;
  /** Tells the owner that the handlers have ended. */
  end(failure?: HandlerFailure): void;
  /** Tells the owner that no handler has run, and none will. */
  drop(): void;
  /** Has another member chosen for it, unless it has begun. @param mayStay whether it stays if there is known to be none. */
  handBack(mayStay?: boolean): void;
  /** Whether another member could run it now. */
  readonly hasOtherMember?: boolean;
}

/** Returns false to refuse the event. Must not throw. */
export type GroupListener = (message: GroupMessage, event: IncomingGroupEvent) => boolean;

export interface GroupsObserver {
  /** Called once for all patterns of a `join()`, so that the node's own waiting events keep their order. */
  ownGroupsChanged(): void;
  plainHandlersChanged(): void;
}

/** The queue groups that this node is a member of. They can be joined before the node starts. */
export class OwnGroups {
  /** Whether the application takes the events that this node gives up, be they its own or adopted ones. */
  takesDeadLetters = (): boolean => false;
  /** Set while such an application runs, so that other nodes may send it the dead letters of its service. */
  isHeir = false;
  attempts: readonly AttemptRule[] = [];
  private readonly listeners = new Map<string, GroupListener>();
  /** One for each server with handlers outside groups. */
  private readonly plainListeners = new Map<GroupListener, LaneInterest>();

  constructor(
    private readonly handlers: {
      add(name: string, handler: RequestHandler, options: ServeOptions, extraBytes: number): () => void;
      changed(): void;
    },
    private readonly observer: GroupsObserver,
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
    this.handlers.changed();
    this.observer.plainHandlersChanged();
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
      this.observer.ownGroupsChanged();
    };
    try {
      for (const { group, pattern, wildcards, attempts, backoff } of patterns) {
        const rule: AttemptRule = backoff
          ? [group, pattern, wildcards, attempts, backoff.initialMs, backoff.maxMs]
          : [group, pattern, wildcards, attempts];
        const ruleBytes = retried.has(group) ? Buffer.byteLength(JSON.stringify(rule)) + 1 : 0;
        if (retried.has(group)) this.attempts = [...this.attempts, rule];
        removers.push(
          this.handlers.add(pattern, rejectRequest, { namespace: GROUP_NAMESPACE + group, wildcards }, ruleBytes),
        );
        this.listeners.set(group, listener);
      }
    } catch (error) {
      leave();
      throw error;
    }
    this.observer.ownGroupsChanged();
    return leave;
  }
}

/** The event ends when all listeners have ended it, and fails unless all have run it. */
function combine(listeners: readonly GroupListener[]): GroupListener {
  return (message, event) => {
    const failures: (HandlerFailure | undefined)[] = [];
    const end = (failure?: HandlerFailure): void => {
      failures.push(failure);
      if (failures.length === listeners.length) event.end(failures.find(Boolean));
    };
    const drop = (): void => end({ name: 'Error', message: 'One of the servers on the node has dropped the event.' });
    const part: IncomingGroupEvent = {
      from: event.from,
      isLogged: event.isLogged,
      get message() {
        return event.message;
      },
      wait: (line, remove) => event.wait(line, remove),
      begin: () => event.begin(),
      end,
      drop,
      handBack: drop,
    };
    for (const listener of listeners) if (!listener(message, part)) drop();
    return true;
  };
}

function rejectRequest(request: IncomingRequest): void {
  request.fail('This name belongs to a queue group. Use emit().');
}
