import type { NodeId } from '../../engine/index.js';
import type { MessagingParts } from '../routing/messaging-parts.js';
import { type AdoptionRecord, decodeAdoptionRecord } from '../messaging/group-messages.js';
import { Kind } from '../messaging/messages.js';
import type { LostEvents } from './base/lost-events.js';

/** Keeps the number of events that other nodes have adopted, and reports them if such a node goes without leaving. */
export class Witness {
  /** With the node's name, which the directory forgets when it is down. */
  private readonly records = new Map<NodeId, AdoptionRecord & { readonly name: string }>();

  constructor(
    private readonly parts: Pick<MessagingParts, 'engine' | 'labels' | 'messenger'>,
    private readonly lost: LostEvents,
    onRecord: (from: NodeId, record: AdoptionRecord) => void,
  ) {
    parts.messenger.on([Kind.groupsAdopted], ({ from, body }) => {
      const record = decodeAdoptionRecord(body);
      if (record === undefined) return parts.engine.counters.drop('malformed');
      onRecord(from, record);
      if (record.counts.length === 0) this.records.delete(from);
      else this.records.set(from, { ...record, name: parts.labels.nameOf(from) });
    });
  }

  /** The stream to the member was discarded. */
  abandoned(id: NodeId): void {
    const { engine, messenger } = this.parts;
    const record = this.records.get(id);
    if (record === undefined || messenger.isLive(id)) return;
    this.records.delete(id);
    // A node that leaves has reported what it could not hand over.
    if (engine.member(id)?.state === 'left') return;
    if (record.witnesses.find(witness => messenger.isLive(witness)) !== messenger.self.id) return;
    for (const [group, pattern, count] of record.counts) this.lost.addWitnessed({ group, pattern }, count, record.name);
  }

  /** A closing node cannot wait to see whether the members that are down return. */
  stop(): void {
    for (const id of this.records.keys()) this.abandoned(id);
  }
}
