import { GwyhClosedError, GwyhNotReadyError } from '../base/errors.js';
import { formatSeed } from '../discovery/seed-provider.js';
import type { NodeListeners } from '../events/node-listeners.js';
import type { NodeSettings } from '../config/node-settings.js';

/** The part of the node that `untilReady()` uses. */
interface ReadinessSource {
  readonly isClosed: boolean;
  start(): Promise<void>;
}

/** Resolves when the node is ready. Rejects when it cannot start, when it is closed, or after `timeoutMs`. */
export function untilReady(
  node: ReadinessSource,
  listeners: NodeListeners,
  { network, peers }: NodeSettings,
  timeoutMs: number | undefined,
): Promise<void> {
  return new Promise((resolve, reject) => {
    let cancelTimeout: (() => void) | undefined;
    const end = (error?: unknown) => {
      forget();
      cancelTimeout?.();
      if (error === undefined) resolve();
      else reject(error as Error);
    };
    const forget = listeners.readiness.add(isReady => {
      if (isReady) end();
      else if (node.isClosed) end(new GwyhClosedError('The node was closed before it was ready.'));
    });
    if (timeoutMs !== undefined) {
      cancelTimeout = network.schedule(network.now() + timeoutMs, () => {
        const tried = peers.map(formatSeed).join(', ');
        end(new GwyhNotReadyError(`The node was not ready within ${timeoutMs} ms. Seeds tried: ${tried || 'none'}.`));
      });
    }
    node.start().catch(end);
  });
}
