/** Counts the items at the start of a sorted list that pass the test, by binary search. */
export function countLeading<T>(list: readonly T[], passes: (item: T) => boolean): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (passes(list[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** An array that stays in order. An item's place in that order must not change while it is listed. */
export class SortedList<T> {
  /** Do not modify. */
  readonly items: T[] = [];

  constructor(private readonly isBefore: (a: T, b: T) => boolean) {}

  countBefore(item: T): number {
    return countLeading(this.items, each => this.isBefore(each, item));
  }

  add(item: T): void {
    this.items.splice(this.countBefore(item), 0, item);
  }

  delete(item: T): void {
    const position = this.countBefore(item);
    if (this.items[position] === item) this.items.splice(position, 1);
  }
}
