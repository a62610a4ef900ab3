/**
 * A first-in, first-out queue on a growing ring: push and shift in constant time, no garbage while it keeps its size.
 */
export class Fifo<T> {
  /** Starts small, because each member has several queues that stay empty. */
  private ring: (T | undefined)[] = [undefined];
  private head = 0;
  private count = 0;

  get length(): number {
    return this.count;
  }

  push(value: T): void {
    if (this.count === this.ring.length) this.grow();
    this.ring[(this.head + this.count) & (this.ring.length - 1)] = value;
    this.count++;
  }

  peek(): T | undefined {
    return this.ring[this.head];
  }

  at(index: number): T | undefined {
    return index >= 0 && index < this.count ? this.ring[(this.head + index) & (this.ring.length - 1)] : undefined;
  }

  /** The oldest values, by default all. */
  toArray(length = this.count): T[] {
    return Array.from({ length }, (_, i) => this.at(i)!);
  }

  peekLast(): T | undefined {
    return this.ring[(this.head + this.count - 1) & (this.ring.length - 1)];
  }

  shift(): T | undefined {
    if (this.count === 0) return undefined;
    const value = this.ring[this.head];
    this.ring[this.head] = undefined;
    this.head = (this.head + 1) & (this.ring.length - 1);
    this.count--;
    return value;
  }

  /** Iterates from oldest to newest. */
  forEach(callback: (value: T) => void): void {
    for (let i = 0; i < this.count; i++) callback(this.ring[(this.head + i) & (this.ring.length - 1)]!);
  }

  clear(): void {
    this.ring = [undefined];
    this.head = 0;
    this.count = 0;
  }

  private grow(): void {
    this.ring = Array.from({ length: Math.max(8, 2 * this.count) }, (_, i) => this.at(i));
    this.head = 0;
  }
}
