import { randomFillSync, randomInt } from 'node:crypto';
import { writeUint } from '../../engine/index.js';

/**
 * Fills the buffer from the system's random source. Small requests, such as one per heartbeat, use the pool of
 * `randomInt()` because each fill costs microseconds. Keys are longer, so they are never in memory before they are needed.
 */
export function systemRandom(buffer: Uint8Array): void {
  if (buffer.length > 4) randomFillSync(buffer);
  else writeUint(buffer, 0, buffer.length, randomInt(2 ** 32));
}
