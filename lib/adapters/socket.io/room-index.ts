import type { Room } from 'socket.io-adapter';

/** Values by namespace and room. Undefined stands for all namespaces, or all rooms. */
export class RoomIndex<Value> {
  private readonly byNamespace = new Map<string | undefined, Map<Room | undefined, Value>>();

  get(namespace: string | undefined, room: Room | undefined): Value | undefined {
    return this.byNamespace.get(namespace)?.get(room);
  }

  /** The values of those rooms that have one. */
  getAll(namespace: string | undefined, rooms: Iterable<Room | undefined>): Value[] {
    const byRoom = this.byNamespace.get(namespace);
    const values: Value[] = [];
    if (byRoom === undefined) return values;
    for (const room of rooms) {
      const value = byRoom.get(room);
      if (value !== undefined) values.push(value);
    }
    return values;
  }

  set(namespace: string | undefined, room: Room | undefined, value: Value): void {
    this.byNamespace.getOrInsertComputed(namespace, () => new Map()).set(room, value);
  }

  delete(namespace: string | undefined, room: Room | undefined): void {
    const byRoom = this.byNamespace.get(namespace);
    byRoom?.delete(room);
    if (byRoom?.size === 0) this.byNamespace.delete(namespace);
  }
}

/** The keys under which an operation for these rooms is found. Without rooms, it concerns the whole namespace. */
export function roomsOrAll(rooms: readonly Room[] | undefined): readonly (Room | undefined)[] {
  return rooms?.length ? rooms : [undefined];
}
