import { KEY_HEADER } from '../../runtime/messaging/ordering-key.js';
import type { EventMetadata } from './event-codec.js';
import { isSequence } from '../../runtime/base/is-sequence.js';

/** Makes the key the last header. Leaves a sequence for the encoder to refuse. */
export function withKey(metadata: EventMetadata | undefined, key: string | undefined): EventMetadata | undefined {
  if (key === undefined || isSequence(metadata)) return metadata;
  return metadata === undefined ? { [KEY_HEADER]: key } : { ...withoutKey(metadata), [KEY_HEADER]: key };
}

/** The application's own headers. If it passed the key on with them, its next event would get that key. */
export function withoutKey(metadata: EventMetadata): EventMetadata {
  if (metadata[KEY_HEADER] === undefined) return metadata;
  const { [KEY_HEADER]: _key, ...others } = metadata;
  return others;
}
