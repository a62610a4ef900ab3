const NO_IDS: ReadonlySet<string> = new Set();

/** The ids of a table's rows, by something that several rows have in common. A group goes with its last id. */
export class IdIndex<Group> {
  /** Most groups have one id, and a Set would take as much memory as its row. */
  readonly groups = new Map<Group, string | Set<string>>();

  idsOf(group: Group): ReadonlySet<string> {
    const ids = this.groups.get(group);
    return typeof ids === 'string' ? new Set([ids]) : (ids ?? NO_IDS);
  }

  add(group: Group, id: string): void {
    const ids = this.groups.get(group) ?? id;
    if (typeof ids === 'object') ids.add(id);
    else this.groups.set(group, ids === id ? id : new Set([ids, id]));
  }

  delete(group: Group, id: string): void {
    const ids = this.groups.get(group);
    const wasLast = typeof ids === 'object' ? ids.delete(id) && ids.size === 0 : ids === id;
    if (wasLast) this.groups.delete(group);
  }

  /** Removes a group, and returns its ids. Takes the same time for a group of any size. */
  take(group: Group): Set<string> | undefined {
    const ids = this.groups.get(group);
    this.groups.delete(group);
    return typeof ids === 'string' ? new Set([ids]) : ids;
  }
}
