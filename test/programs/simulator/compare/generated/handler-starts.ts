/** Counts the duplicates and swaps among the starts of handlers. */
export class HandlerStarts {
  readonly figures = { duplicates: 0, swaps: 0 };
  private readonly counts = new Map<string, number>();
  private readonly highestSequences = new Map<string, number>();

  /** Records a start of a delivery that may start `allowed` times. Returns how often it has started. */
  count(delivery: string, allowed = 1): number {
    const starts = (this.counts.get(delivery) ?? 0) + 1;
    this.counts.set(delivery, starts);
    if (starts > allowed) this.figures.duplicates++;
    return starts;
  }

  /** Records a start among messages that must start in the order of their sequences. A gap is a loss, and no swap. */
  checkOrder(line: string, sequence: number): void {
    if (sequence < (this.highestSequences.get(line) ?? 0)) this.figures.swaps++;
    else this.highestSequences.set(line, sequence);
  }
}
