import { expect, it, onTestFinished, vi } from 'vitest';
import { sodium } from '../../../../lib/engine/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { MemoryLogger } from '../../nest/memory-logger.js';

const WARNING = expect.stringContaining('GWYH_CONFIG_PASSPHRASE_MEMORY');

it.each([
  ['a passphrase in 256 MiB warns before it is derived', 'a small container', 2 ** 28, [WARNING]],
  ['a passphrase with enough memory draws no warning', 'a large container', 2 ** 36, []],
  ['a passphrase without a limit draws no warning', 'an ordinary machine', 0, []],
  ['a raw key in 256 MiB draws no warning', `hex:${'5a'.repeat(32)}`, 2 ** 28, []],
])('%s', async (_, key, limit, expected) => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(limit);
  const stderr = vi.spyOn(console, 'warn').mockReturnValue();
  const logger = new MemoryLogger();
  // The process may not survive the derivation, so only earlier lines count.
  const derive = vi.spyOn(sodium, 'crypto_pwhash_async').mockReturnValue(new Promise(() => undefined));
  const keys = [key.replaceAll(' ', '-')];
  void new GwyhNode({ network: new VirtualNetwork(), logger, keys }).start();
  expect(derive).toHaveBeenCalledTimes(key.startsWith('hex:') ? 0 : 1);
  expect(logger.of('warn')).toEqual(expected);
  expect(stderr.mock.calls.flat()).toEqual(expected);
});
