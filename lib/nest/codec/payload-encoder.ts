import { type GossipEvent, writeEvent } from './event-codec.js';
import { GwyhEncodeError } from '../errors/gwyh.errors.js';
import { toJsonValue } from './json-value.js';
import { withOrderingKey } from './ordering-key-header.js';
import { ERROR, VALUE } from './request-codec.js';
import type { WriteRules } from './event-writer.js';

/** An error reply is never refused for a part that JSON would leave out. */
const ERROR_RULES: WriteRules = { isReply: true, payloads: 'lossy' };

export type Content = Pick<GossipEvent, 'data' | 'metadata'> & { readonly key?: string | undefined };

/** Applies the `payloads` option. Its methods return a shared buffer and throw like `writeEvent()`. */
export class PayloadEncoder {
  private readonly messageRules: Record<'emit' | 'send', WriteRules>;
  private readonly replyRules: WriteRules;
  private readonly convert: typeof toJsonValue;

  constructor(mode: 'lenient' | 'strict' | 'json') {
    this.convert = mode === 'json' ? toJsonValue : (_pattern, data) => data;
    const payloads = mode === 'strict' ? mode : 'lenient';
    this.messageRules = { emit: { isReply: false, payloads, isRouted: true }, send: { isReply: false, payloads } };
    this.replyRules = { isReply: true, payloads };
  }

  /** An event or a request. */
  encodeMessage(pattern: string, content: Content, maxBytes: number, action: 'emit' | 'send'): Uint8Array {
    const metadata = withOrderingKey(content.metadata, content.key);
    const data = this.convert(pattern, content.data, maxBytes, action);
    return writeEvent(pattern, data, metadata, maxBytes, action, this.messageRules[action]);
  }

  encodeReply(pattern: string, value: unknown, maxBytes: number): Uint8Array {
    const data = this.convert(pattern, value, maxBytes, 'send');
    return writeEvent(VALUE, data, undefined, maxBytes, 'send', this.replyRules);
  }

  encodeError(error: unknown, maxBytes: number): Uint8Array {
    try {
      error = this.convert(ERROR, error, maxBytes, 'send');
    } catch (failure) {
      // The caller is better served by the handler's error, with its bigint, than by one about JSON.
      if (!(failure instanceof GwyhEncodeError)) throw failure;
    }
    return writeEvent(ERROR, error, undefined, maxBytes, 'send', ERROR_RULES);
  }
}
