/** The ids of a table's rows, by something that several rows have in common. A group goes with its last id. */
export class IdIndex<Group> {
  readonly groups = new Map<Group, Set<string>>();

  add(group: Group, id: string): void {
    const ids = this.groups.get(group);
    if (ids === undefined) this.groups.set(group, new Set([id]));
    else ids.add(id);
  }

  delete(group: Group, id: string): void {
    const ids = this.groups.get(group);
    if (ids?.delete(id) && ids.size === 0) this.groups.delete(group);
  }
}
