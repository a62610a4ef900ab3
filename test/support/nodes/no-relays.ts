import { onTestFinished, vi } from 'vitest';
import { Relays } from '../../../lib/engine/unicast/relays.js';

/** For the rest of the test, no node finds a relay. */
export function disableRelays() {
  const spy = vi.spyOn(Relays.prototype, 'candidatesFor').mockReturnValue([]);
  onTestFinished(() => spy.mockRestore());
}
