import type { NodeId } from '../../../engine/index.js';
import type { ServiceAddress } from './topic.js';

/**
 * - `reserved`: the event has its place in the order, but its recipients are not fixed yet. Backlogs stop in front of it.
 * - `open`: its listeners get it.
 * - `withdrawn`: the emitter has given it up. A listener that has not got it raises `missed`.
 * - `vacated`: the event waits for its service, and will get another entry.
 */
type State = 'reserved' | 'open' | 'withdrawn' | 'vacated';

/**
 * - `awaited`: the member is a recipient, even if it became ready after the event.
 * - `sent`: it may have the event.
 * - `skipped`: the emitter has given the event up for this member.
 * - `copied`: it gets a `groupEvent` instead.
 */
type MemberState = 'awaited' | 'sent' | 'skipped' | 'copied';

/** What a listener is sent: the event, word that it has missed the event, or only the sequence. */
export type Content = 'event' | 'loss' | 'nothing';

/** An event for one service in the log. Unlike other events, it can be taken back from those that were not sent it. */
export class ServiceEntry {
  state: State = 'reserved';
  readonly members = new Map<NodeId, MemberState>();
  /** The queue groups that have got a copy. */
  groups: readonly string[] = [];
  /** Whether it was sent in a farewell or to a late group, where no outcome is awaited. */
  private wasRepeated = false;

  /** @param sequence the event's number among those for groups and services. */
  constructor(
    readonly address: ServiceAddress,
    readonly sequence: number,
  ) {}

  /** Listeners pass on the events of an emitter that seems to have failed, so one copy may reach them all. */
  get mayHaveRun(): boolean {
    return this.wasRepeated || [...this.members.values()].includes('sent');
  }

  isExpectedBy(id: NodeId): boolean {
    return this.state === 'reserved' || this.members.get(id) === 'awaited';
  }

  /** Call when the entry is transmitted to a member. */
  sendTo(id: NodeId): Content {
    const member = this.members.get(id);
    if (this.state === 'vacated' || member === 'copied') return 'nothing';
    if (this.state !== 'open' || member === 'skipped') return 'loss';
    this.members.set(id, 'sent');
    return 'event';
  }

  /** Records a copy for a group that the emitter has learned of late. Returns false if it must get none. */
  sendToGroup(group: string): boolean {
    if (this.state !== 'open' || this.groups.includes(group)) return false;
    this.groups = [...this.groups, group];
    this.wasRepeated = true;
    return true;
  }

  /** Like `sendTo()`, for a farewell, which all members get. */
  sendToAll(): Content {
    if (this.state === 'vacated') return 'nothing';
    const hasExceptions = [...this.members.values()].some(each => each === 'skipped' || each === 'copied');
    if (this.state !== 'open' || hasExceptions) return 'loss';
    this.wasRepeated = true;
    return 'event';
  }
}

/**
 * A replica that seemed to be starting has got copies of events. If it turns out to have been ready before them, the
 * earlier events would now run out of order, so it raises `missed` instead.
 */
export function skipOvertaken(entries: readonly ServiceEntry[], member: NodeId): void {
  const lastCopied = entries.findLastIndex(({ members }) => members.get(member) === 'copied');
  for (const { members } of entries.slice(0, lastCopied + 1)) if (!members.has(member)) members.set(member, 'skipped');
}
