import type { HandlerLoad, NodeId } from '../../../engine/index.js';

const MAX_ORIGINS = 1_024;

type Counts = { -readonly [Name in 'handled' | 'ignored']: HandlerLoad[Name] };

/** Counts the handled and the ignored events of each origin that flow control has asked about. */
export class OriginTally {
  private readonly origins = new Map<NodeId, Counts>();

  count(origin: NodeId, isHandled: boolean): void {
    const counts = this.origins.size === 0 ? undefined : this.origins.get(origin);
    if (counts === undefined) return;
    if (isHandled) counts.handled++;
    else counts.ignored++;
  }

  of(origin: NodeId): Readonly<Counts> {
    const counts = this.origins.get(origin) ?? { handled: 0, ignored: 0 };
    if (this.origins.size >= MAX_ORIGINS) this.origins.clear();
    this.origins.set(origin, counts);
    return counts;
  }
}
