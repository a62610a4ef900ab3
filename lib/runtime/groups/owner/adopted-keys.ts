import { readOrderingKey } from '../../messaging/ordering-key.js';
import type { GroupMessage } from '../../messaging/group-messages.js';
import type { Predecessor } from '../member/successors.js';
import type { KeyLine } from './outgoing-event.js';

/** The lines of one group and key, one for each emitter, in the order of their adoption. */
type Lines = Map<KeyLine, Predecessor>;

/** The keys of which this node has adopted events. */
export class AdoptedKeys {
  private readonly keys = new Map<string, Lines>();

  add(line: KeyLine): void {
    const id = idOfLine(line);
    this.keys.getOrInsertComputed(id, () => new Map()).set(line, new Set());
  }

  /** The last event of the line has ended. */
  remove(line: KeyLine): void {
    const id = idOfLine(line);
    const lines = this.keys.get(id)!;
    const listeners = lines.get(line)!;
    lines.delete(line);
    if (lines.size === 0) this.keys.delete(id);
    for (const listener of listeners) listener();
  }

  /**
   * What must end before an event starts at this node.
   * @param isOwn whether this node owns the event.
   */
  findPredecessors({ group, payload, header }: GroupMessage, isOwn: boolean): Predecessor[] {
    const key = this.keys.size === 0 ? undefined : readOrderingKey(payload);
    const lines = key === undefined ? undefined : this.keys.get(idOf(group, key));
    if (lines === undefined) return [];
    const origin = header?.origin?.id;
    if (origin === undefined) return [...lines.values()];
    // Two members that have both adopted events of the key could wait for each other.
    if (!isOwn) return [];
    const place = [...lines.keys()].findIndex(({ current }) => current.header!.origin!.id === origin);
    return [...lines.values()].slice(0, Math.max(0, place));
  }
}

function idOfLine({ current }: KeyLine): string {
  return idOf(current.route.group, current.key!);
}

function idOf(group: string, key: string): string {
  return `${group}\0${key}`;
}
