/** A queue on a growing ring: push and shift in constant time, and no garbage while it keeps its size. */
export class Fifo<T> {
  /** Not to be changed from outside. A getter would cost a call in code that is not optimized yet. */
  length = 0;
  /** Starts small, because each member has several queues that stay empty. */
  private ring: (T | undefined)[] = [undefined];
  private head = 0;

  push(value: T): void {
    if (this.length === this.ring.length) this.grow();
    this.ring[(this.head + this.length) & (this.ring.length - 1)] = value;
    this.length++;
  }

  peek(): T | undefined {
    return this.ring[this.head];
  }

  at(index: number): T | undefined {
    return index >= 0 && index < this.length ? this.ring[(this.head + index) & (this.ring.length - 1)] : undefined;
  }

  /** The oldest values, by default all. */
  toArray(length = this.length): T[] {
    return Array.from({ length }, (_, i) => this.at(i)!);
  }

  peekLast(): T | undefined {
    return this.ring[(this.head + this.length - 1) & (this.ring.length - 1)];
  }

  shift(): T | undefined {
    if (this.length === 0) return undefined;
    const value = this.ring[this.head];
    this.ring[this.head] = undefined;
    this.head = (this.head + 1) & (this.ring.length - 1);
    this.length--;
    return value;
  }

  /** Takes a value out from any position, in linear time. */
  remove(value: T): void {
    for (let i = this.length; i > 0; i--) {
      const other = this.shift()!;
      if (other !== value) this.push(other);
    }
  }

  /** Iterates from oldest to newest. */
  forEach(callback: (value: T) => void): void {
    for (let i = 0; i < this.length; i++) callback(this.ring[(this.head + i) & (this.ring.length - 1)]!);
  }

  clear(): void {
    this.ring = [undefined];
    this.head = 0;
    this.length = 0;
  }

  private grow(): void {
    this.ring = Array.from({ length: Math.max(8, 2 * this.length) }, (_, i) => this.at(i));
    this.head = 0;
  }
}
