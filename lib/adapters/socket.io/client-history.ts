import type { Room } from 'socket.io-adapter';
import type { Entry, PacketIndex } from './packet-index.js';
import { covers, type Vector } from './packet-log.js';

const MAX_ROOM_CHANGES = 1_000;

/** Clients get up to this many more, so that one `socketsJoin()` does not make them all reach their limit. */
const ROOM_CHANGES_SPREAD = 128;

/** The packets that were meant for one client: `earlier`, and then those of a log that selected its rooms of that moment. */
export interface History {
  readonly namespace: string;
  /** The oldest offset that the client may return with, followed by the packets that were replayed to it. */
  earlier: Entry[];
  /** Where the history continues in the log. */
  position: number;
  /** The latest rooms. Undoing the `changes` gives the earlier ones. */
  readonly rooms: Set<Room>;
  /** Each join or leave, with the first position that it applies to. */
  changes: [position: number, room: Room][];
  /** An earlier server has already run the operations up to these for the client. */
  readonly ahead: Vector;
}

/** The client's entries in the log before `end`, newest first. */
export function* entriesOf(history: History, log: PacketIndex, end = log.end): Generator<Entry> {
  const rooms = new Set(history.rooms);
  for (let i = history.changes.length - 1; i >= -1; i--) {
    const [from, room] = history.changes[i] ?? [history.position];
    for (const position of log.select(history.namespace, rooms, from, end))
      if (!covers(history.ahead, log.at(position).key)) yield log.at(position);
    end = Math.min(end, from);
    toggle(rooms, room!);
  }
}

/** @param serial numbers the server's clients. */
export function recordRoomChange(history: History, log: PacketIndex, room: Room, serial: number): void {
  toggle(history.rooms, room);
  if (history.changes.push([log.end, room]) > MAX_ROOM_CHANGES + (serial % ROOM_CHANGES_SPREAD))
    truncate(history, log, history.changes[MAX_ROOM_CHANGES / 2]![0]);
}

/** Reduces the history before the position to its last offset. A client that has got that far can still recover. */
export function truncate(history: History, log: PacketIndex, position: number): void {
  if (position < history.position) return;
  const [last] = entriesOf(history, log, position);
  if (last !== undefined) history.earlier = [{ key: last.key }];
  history.position = position;
  history.changes = history.changes.filter(([from]) => from > position);
}

function toggle(rooms: Set<Room>, room: Room): void {
  if (!rooms.delete(room)) rooms.add(room);
}
