import type { Room } from 'socket.io-adapter';

/** Values by namespace and room. Undefined stands for all namespaces, or all rooms. */
export class RoomIndex<Value extends { readonly size: number }> {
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

  getOrInsertComputed(namespace: string | undefined, room: Room | undefined, create: () => Value): Value {
    return this.byNamespace.getOrInsertComputed(namespace, () => new Map()).getOrInsertComputed(room, create);
  }

  /** Lets `remove` take something out of the room's value, and deletes a value that is then empty. */
  shrink(namespace: string | undefined, room: Room | undefined, remove: (value: Value) => void): void {
    const byRoom = this.byNamespace.get(namespace);
    const value = byRoom?.get(room);
    if (byRoom === undefined || value === undefined) return;
    remove(value);
    if (value.size === 0) byRoom.delete(room);
    if (byRoom.size === 0) this.byNamespace.delete(namespace);
  }
}

/** The keys under which an operation for these rooms is found. Without rooms, it concerns the whole namespace. */
export function roomsOrAll(rooms: readonly Room[] | undefined): readonly (Room | undefined)[] {
  return rooms?.length ? rooms : [undefined];
}
