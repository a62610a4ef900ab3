import type { NodeId } from '../../base/node-id.js';
import { MAX_ORIGINS } from './origin-table.js';
import { StreamPosition } from './stream-position.js';

/** Departed origins that links are told of. See "Departed origins" in docs/internals/protocol/reconciliation.md. */
const MAX_REPORTED_DEPARTED = 1_024;

/** More are kept than reported, so that a reported origin is not mistaken for a new one. */
const MAX_DEPARTED = 4 * MAX_REPORTED_DEPARTED;

/** The positions of all known origins, and which of them have changed. */
export class PositionTable {
  private onChange: ((now: number) => void) | undefined;
  private readonly byId = new Map<NodeId, StreamPosition>();
  /** The positions that a sweep visits: those of departed origins, and those whose presence it has yet to check. */
  private readonly swept = new Map<NodeId, StreamPosition>();
  private changed: StreamPosition[] = [];
  private reportedSince = -Infinity;

  get size(): number {
    return this.byId.size;
  }

  get(id: NodeId): StreamPosition | undefined {
    return this.byId.get(id);
  }

  /** Finds or adds the position, replacing that of another boot. Undefined when the table is full. */
  obtain(id: NodeId, boot: number): StreamPosition | undefined {
    const known = this.byId.get(id);
    if (known?.boot === boot) return known;
    if (known === undefined && this.size >= MAX_ORIGINS + MAX_DEPARTED) return undefined;
    const position = new StreamPosition(id, boot);
    this.byId.set(id, position);
    this.swept.set(id, position);
    return position;
  }

  remove(id: NodeId): void {
    this.byId.delete(id);
    this.swept.delete(id);
  }

  /**
   * Call when an origin may have departed. A sweep that has found it present does not ask again.
   * @param sweptAt when the last sweep ran.
   */
  review(id: NodeId, sweptAt: number): void {
    const position = this.byId.get(id);
    if (position === undefined || this.swept.has(id)) return;
    position.presentAt = sweptAt;
    this.swept.set(id, position);
  }

  /** Sets the function that is called at the first change after `takeChanged()`. */
  watch(onChange: (now: number) => void): void {
    this.onChange = onChange;
  }

  markChanged(position: StreamPosition, now: number): void {
    if (position.isChanged) return;
    position.isChanged = true;
    if (this.changed.push(position) === 1) this.onChange?.(now);
  }

  takeChanged(): StreamPosition[] {
    const { changed } = this;
    this.changed = [];
    for (const position of changed) position.isChanged = false;
    return changed;
  }

  /** The positions that a new link is sent. */
  reported(): StreamPosition[] {
    return [...this.byId.values()].filter(position => position.highest > 0 && recency(position) >= this.reportedSince);
  }

  /** Forgets the oldest departed origins beyond the limit. */
  sweep(isPresent: (id: NodeId) => boolean): void {
    const departed: StreamPosition[] = [];
    for (const position of this.swept.values()) {
      if (isPresent(position.id)) {
        position.presentAt = Infinity;
        this.swept.delete(position.id);
      } else if (position.highest === 0) {
        this.remove(position.id);
      } else {
        departed.push(position);
      }
    }
    if (departed.length <= MAX_REPORTED_DEPARTED) return;
    departed.sort((a, b) => recency(b) - recency(a));
    this.reportedSince = recency(departed[MAX_REPORTED_DEPARTED - 1]!);
    for (const { id } of departed.slice(MAX_DEPARTED)) this.remove(id);
  }
}

function recency({ presentAt, highestAt }: StreamPosition): number {
  return Math.max(presentAt, highestAt);
}
