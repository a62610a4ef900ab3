/** Beyond this, the latest range is forgotten, so its messages may be delivered twice or reported as missed. */
const MAX_RANGES = 256;

interface Range {
  first: number;
  last: number;
}

/** Which of a sender's messages on a channel are settled: delivered, or no longer owed. Times are monotonic ms. */
export class ReceivedMessages {
  /** The highest number that is known to exist, and the latest time at which it can have been sent. */
  highest = 0;
  highestAt = -Infinity;
  /** Ascending, with a gap between any two. The first starts at 0, which stands for no message. */
  private readonly settled: Range[] = [{ first: 0, last: 0 }];

  get settledUpTo(): number {
    return this.settled[0]!.last;
  }

  /** Notes a message that was sent by `at` at the latest. Those that were sent before `owedSince` are settled. */
  learnOf(number: number, at: number, owedSince: number): void {
    if (this.highestAt < owedSince) this.settleUpTo(this.highest);
    if (at < owedSince) this.settleUpTo(number);
    if (number <= this.highest) return;
    this.highest = number;
    this.highestAt = at;
  }

  areSettled(first: number, last: number): boolean {
    return last <= this.settled.findLast(range => range.first <= first)!.last;
  }

  /** Returns false if the message was settled already. */
  settle(number: number): boolean {
    const index = this.settled.findLastIndex(({ first }) => first <= number);
    const before = this.settled[index]!;
    if (number <= before.last) return false;
    if (number === before.last + 1) {
      before.last = number;
      this.mergeFollowing(index);
    } else {
      this.settled.splice(index + 1, 0, { first: number, last: number });
      this.mergeFollowing(index + 1);
    }
    if (this.settled.length > MAX_RANGES) this.settled.pop();
    return true;
  }

  settleUpTo(number: number): void {
    if (number <= this.settledUpTo) return;
    this.settled[0]!.last = number;
    this.mergeFollowing(0);
  }

  private mergeFollowing(index: number): void {
    const range = this.settled[index]!;
    while ((this.settled[index + 1]?.first ?? Infinity) <= range.last + 1) {
      const [next] = this.settled.splice(index + 1, 1);
      range.last = Math.max(range.last, next!.last);
    }
  }
}
