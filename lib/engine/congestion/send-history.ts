/** Initial and max capacity. A mark covers the datagrams of one event loop turn. */
const INITIAL_MARKS = 16;
const MAX_MARKS = 1_024;

/**
 * Time that one mark covers once half of `MAX_MARKS` are in use, ms. Otherwise a busy sender on a long path would evict
 * marks before their reports arrive.
 */
const CROWDED_MS = 0.9;

/**
 * Age at which marks are evicted before the ring grows, ms. A quiet link requests no reports and would otherwise keep
 * minutes of heartbeats.
 */
const MARK_MS = 10_000;

/**
 * The fields of a mark: its time, the counter after its last datagram, all bytes up to there, and how much later its
 * datagrams may have left.
 */
const TIME = 0;
const END = 1;
const TOTAL = 2;
const LATE = 3;
const FIELDS = 4;

/**
 * Maps a reported packet counter to its send time and cumulative bytes. Datagrams sent at the same time share one mark.
 * The oldest mark is evicted when the ring is full.
 */
export class SendHistory {
  /** Bytes of all datagrams since the last reset. */
  bytes = 0;
  /** Counter of the next datagram. */
  next = 0;
  private ring = new Float64Array(FIELDS * INITIAL_MARKS);
  private capacity = INITIAL_MARKS;
  private head = 0;
  private count = 0;
  /** End and total of the last evicted mark. */
  private endBefore = 0;
  private totalBefore = 0;

  /** Records a sent datagram. Counters may have gaps. */
  add(counter: number, bytes: number, now: number): void {
    this.bytes += bytes;
    this.next = counter + 1;
    const sharedMs = this.count >= MAX_MARKS / 2 ? CROWDED_MS : 0;
    if (this.count === 0 || now - this.ring[this.offsetOf(this.count - 1) + TIME]! > sharedMs) this.push(now);
    const at = this.offsetOf(this.count - 1);
    this.ring[at + END] = this.next;
    this.ring[at + TOTAL] = this.bytes;
  }

  /** The datagrams recorded at `sentAt`, if they are the newest, may have left as late as `leftAt`. */
  markLate(sentAt: number, leftAt: number): void {
    if (this.count === 0) return;
    const at = this.offsetOf(this.count - 1);
    if (sentAt - this.ring[at + TIME]! <= CROWDED_MS) this.ring[at + LATE] = leftAt - sentAt;
  }

  /** Fills in `found` and evicts earlier marks. Returns false if the counter was evicted or never sent. */
  find(counter: number, found: { sentAt: number; lateMs: number; bytes: number }): boolean {
    if (counter >= this.next) return false;
    while (this.count > 1 && this.oldest(END) <= counter) this.forgetFirst();
    if (this.count === 0 || counter < this.endBefore) return false;
    found.sentAt = this.oldest(TIME);
    found.lateMs = this.oldest(LATE);
    // Datagrams of one instant are mostly full ones, of one size.
    const share = (counter + 1 - this.endBefore) / (this.oldest(END) - this.endBefore);
    found.bytes = this.totalBefore + share * (this.oldest(TOTAL) - this.totalBefore);
    return true;
  }

  reset(): void {
    this.bytes = 0;
    this.next = 0;
    this.head = 0;
    this.count = 0;
    this.endBefore = 0;
    this.totalBefore = 0;
  }

  private forgetFirst(): void {
    this.endBefore = this.oldest(END);
    this.totalBefore = this.oldest(TOTAL);
    this.head = (this.head + 1) & (this.capacity - 1);
    this.count--;
  }

  private push(now: number): void {
    if (this.count === this.capacity) this.makeRoom(now);
    const at = this.offsetOf(this.count);
    this.count++;
    this.ring[at + TIME] = now;
    this.ring[at + LATE] = 0;
  }

  private makeRoom(now: number): void {
    while (this.count > 0 && this.oldest(TIME) < now - MARK_MS) this.forgetFirst();
    if (this.count < this.capacity) return;
    if (this.count === MAX_MARKS) return this.forgetFirst();
    // In two copies of a full ring, the marks follow the head without wrapping.
    this.ring = Float64Array.of(...this.ring, ...this.ring);
    this.capacity *= 2;
  }

  private oldest(field: number): number {
    return this.ring[FIELDS * this.head + field]!;
  }

  private offsetOf(mark: number): number {
    return FIELDS * ((this.head + mark) & (this.capacity - 1));
  }
}
