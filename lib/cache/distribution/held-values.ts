import { releaseTime } from '../base/expiring-table.js';
import type { Moment } from '../base/moment.js';
import { keyTag } from '../entries/dependencies.js';
import type { EntryStore } from '../entries/entry-store.js';
import { heldSlotOf } from '../entries/entry-table.js';
import type { Instant } from './instant.js';
import type { ValueHeader } from './messages.js';

export interface HeldValue {
  /** When its lease began. */
  readonly start: Instant;
  readonly header: ValueHeader;
  readonly body: Uint8Array;
}

/** The serialized values of a home. They are entries of its cache, so they share its limits, invalidations and flushes. */
export class HeldValues {
  constructor(private readonly entries: EntryStore) {}

  get(id: string): HeldValue | undefined {
    const entry = this.entries.table.get(heldSlotOf(id));
    return entry !== undefined && this.entries.stageOf(entry) === 'fresh' ? (entry.value as HeldValue) : undefined;
  }

  delete(id: string): void {
    this.entries.table.delete(heldSlotOf(id));
  }

  set(id: string, value: HeldValue, since: Moment, bytes: number): void {
    if (bytes > this.entries.settings.maxBytes) return;
    const { start, header } = value;
    // Readers check the inherited tags, which could be thousands.
    const [ownTags] = header.own;
    const tags = [keyTag(id), ...ownTags];
    const freshUntil = start.processAt + header.freshUntilMs;
    this.entries.table.set(heldSlotOf(id), {
      kind: 'value',
      value,
      tags,
      ownTagCount: tags.length,
      since,
      trustedUntil: start.nodeAt + header.trustedUntilMs,
      recheckAt: start.processAt + header.recheckMs,
      bytes,
      loadedAt: start.nodeAt,
      freshUntil,
      releaseAt: releaseTime(performance.now(), freshUntil),
      staleMs: 0,
      hasFailedRecheck: false,
    });
  }
}
