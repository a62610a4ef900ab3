import { GwyhCache } from '../../../../lib/cache/index.js';
import { GwyhNode, type GwyhNodeOptions, GwyhServer } from '../../../../lib/index.js';

const KEYS = [`hex:${'a1234567'.repeat(8)}`];

export interface Instance {
  readonly node: GwyhNode;
  readonly cache: GwyhCache;
}

/** Starts a node with a cache and ten handlers. It counts its warnings by code. */
export function startInstance(options: GwyhNodeOptions, warnings: Record<string, number>): Instance {
  const warn = (text: unknown): void => {
    const code = /GWYH_[A-Z_]+(?!.*GWYH_)/s.exec(String(text))?.[0] ?? String(text);
    warnings[code] = (warnings[code] ?? 0) + 1;
  };
  const logger = { log() {}, warn, error: warn };
  const node = new GwyhNode({ keys: KEYS, service: 'shop', logger, ...options });
  const cache = new GwyhCache(node, { logger });
  const server = new GwyhServer(node, { logger, requests: true });
  for (let i = 0; i < 5; i++) {
    server.addHandler(`shop.changed.${i}`, async () => undefined, true);
    server.addHandler(`shop.get.${i}`, async () => i, false);
  }
  void server.listen(() => undefined);
  return { node, cache };
}
