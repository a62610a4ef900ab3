import { ORDERING_KEY_HEADER } from '../../runtime/internal.js';
import { isSequence } from '../../shared/index.js';
import type { EventMetadata } from './event-codec.js';

/** Makes the key the last header. Leaves a sequence for the encoder to refuse. */
export function withOrderingKey(
  metadata: EventMetadata | undefined,
  key: string | undefined,
): EventMetadata | undefined {
  if (key === undefined || isSequence(metadata)) return metadata;
  return metadata === undefined
    ? { [ORDERING_KEY_HEADER]: key }
    : { ...withoutOrderingKey(metadata), [ORDERING_KEY_HEADER]: key };
}

/** The application's own headers. If it passed the key on with them, its next event would get that key. */
export function withoutOrderingKey(metadata: EventMetadata): EventMetadata {
  if (metadata[ORDERING_KEY_HEADER] === undefined) return metadata;
  const { [ORDERING_KEY_HEADER]: _key, ...others } = metadata;
  return others;
}
