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

  /** Takes the same time for a group of any size, unless the target has that group too. */
  moveTo(target: IdIndex<Group>, group: Group): void {
    const ids = this.groups.get(group);
    if (ids === undefined) return;
    if (target.groups.has(group)) for (const id of this.idsOf(group)) target.add(group, id);
    else target.groups.set(group, ids);
    this.groups.delete(group);
  }
}
