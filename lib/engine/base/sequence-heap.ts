/** A binary heap that yields the lowest sequence first. Adding in ascending order takes constant time. */
export class SequenceHeap<Item extends { readonly sequence: number }> {
  private readonly items: Item[] = [];

  get size(): number {
    return this.items.length;
  }

  /** In no particular order. */
  list(): Item[] {
    return [...this.items];
  }

  peek(): Item | undefined {
    return this.items[0];
  }

  push(item: Item): void {
    this.items.push(item);
    this.raise(item, this.items.length - 1);
  }

  /** Takes linear time, except for the first items. */
  remove(item: Item): void {
    const { items } = this;
    const index = items.indexOf(item);
    const last = items.pop()!;
    if (last === item) return;
    if (last.sequence < item.sequence) this.raise(last, index);
    else this.lower(last, index);
  }

  private raise(item: Item, from: number): void {
    const { items } = this;
    let index = from;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (items[parent]!.sequence <= item.sequence) break;
      items[index] = items[parent]!;
      index = parent;
    }
    items[index] = item;
  }

  private lower(item: Item, from: number): void {
    const { items } = this;
    let index = from;
    for (let left = 2 * index + 1; left < items.length; left = 2 * index + 1) {
      const isRight = left + 1 < items.length && items[left + 1]!.sequence < items[left]!.sequence;
      const child = isRight ? left + 1 : left;
      if (items[child]!.sequence >= item.sequence) break;
      items[index] = items[child]!;
      index = child;
    }
    items[index] = item;
  }
}
