import { GwyhOptionsError } from '../base/errors.js';
import type { IncomingRequest, MemberIdentity, RequestHandler, ServeOptions } from '../messaging/request-types.js';
import type { GroupMessage } from '../messaging/group-messages.js';
import { GROUP_NAMESPACE } from '../base/reserved-names.js';

export interface GroupPattern {
  readonly group: string;
  readonly pattern: string;
  readonly wildcards: boolean;
}

/** An event that this node was chosen for. It is open until one of its methods has ended it. */
export interface IncomingGroupEvent {
  readonly from: MemberIdentity;
  /** Its handlers start. */
  begin(): void;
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
  private readonly listeners = new Map<string, GroupListener>();

  constructor(
    private readonly services: { add(name: string, handler: RequestHandler, options: ServeOptions): () => void },
  ) {}

  get isEmpty(): boolean {
    return this.listeners.size === 0;
  }

  listenerOf(group: string): GroupListener | undefined {
    return this.listeners.get(group);
  }

  /** Advertises all patterns, or none and throws a GwyhOptionsError. Returns a function that withdraws them. */
  join(patterns: readonly GroupPattern[], listener: GroupListener): () => void {
    const taken = patterns.find(({ group }) => this.listeners.has(group));
    if (taken !== undefined) {
      throw new GwyhOptionsError('queue', taken.group, 'another server on this node has joined it. Use one server.');
    }
    const removers: (() => void)[] = [];
    const leave = (): void => {
      for (const remove of removers) remove();
      for (const { group } of patterns) this.listeners.delete(group);
      this.onChange?.();
    };
    try {
      for (const { group, pattern, wildcards } of patterns) {
        removers.push(this.services.add(pattern, rejectRequest, { namespace: GROUP_NAMESPACE + group, wildcards }));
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

function rejectRequest(request: IncomingRequest): void {
  request.fail('This name belongs to a queue group. Use emit().');
}
