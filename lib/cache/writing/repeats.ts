import type { InvalidateSettings } from '../base/cache-options.js';
import type { Invalidation } from '../base/invalidation.js';
import { ChangeSet } from './change-set.js';

/** More at once could fill the send queue, which clears the other instances' caches. */
const REPEATS_AT_ONCE = 500;

export type Repeat = readonly [Invalidation, InvalidateSettings];

/** The invalidations that a transaction or a handler sends again when it ends, each once. */
export class Repeats extends ChangeSet {
  private readonly byName = new Map<string, Repeat>();

  get size(): number {
    return this.byName.size;
  }

  override add(invalidation: Invalidation, settings: InvalidateSettings = {}): void {
    const name = `${invalidation.kind} ${invalidation.id}`;
    if (!this.byName.get(name)?.[1].confirm) this.byName.set(name, [invalidation, settings]);
    super.add(invalidation);
  }

  list(): Repeat[] {
    return [...this.byName.values()];
  }

  override clear(): void {
    this.byName.clear();
    super.clear();
  }
}

/** Sends all of them, and then rejects if one with `confirm` has failed. Any other failure has been logged. */
export async function sendRepeats(repeats: Repeat[], send: (...repeat: Repeat) => Promise<void>): Promise<void> {
  const errors: unknown[] = [];
  const sendOne = async ([invalidation, settings]: Repeat): Promise<void> => {
    try {
      // After one failed confirmation, further ones would each wait for the same member.
      await send(invalidation, errors.length === 0 ? settings : {});
    } catch (error) {
      if (settings.confirm) errors.push(error);
    }
  };
  while (repeats.length > 0) await Promise.all(repeats.splice(0, REPEATS_AT_ONCE).map(sendOne));
  if (errors.length > 0) throw errors[0];
}
