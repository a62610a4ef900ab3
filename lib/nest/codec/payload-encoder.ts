import type { Log } from '../../runtime/internal.js';
import { writeEvent, type EventMetadata } from './event-codec.js';
import { GwyhEncodeError } from '../errors/gwyh.errors.js';
import { toJsonValue } from './json-value.js';
import { ERROR, VALUE } from './request-codec.js';
import type { WriteRules } from './event-writer.js';

/** Limits on the warnings, since patterns may contain ids: how many, and how many characters of each pattern. */
const MAX_WARNINGS = 100;
const MAX_PATTERN_LENGTH = 100;

/** An error reply is never refused for a part that JSON would leave out. */
const ERROR_RULES: WriteRules = { isReply: true, onLoss: () => undefined };

/** Applies the `payloads` option. Its methods return a shared buffer and throw like `writeEvent()`. */
export class PayloadEncoder {
  private losses = 0;
  private readonly warned = new Set<string>();
  private readonly messageRules: Record<'emit' | 'send', WriteRules>;
  private readonly replyRules: WriteRules;

  constructor(
    private readonly mode: 'lenient' | 'strict' | 'json',
    private readonly logger: Log,
  ) {
    const onLoss = mode === 'strict' ? undefined : () => void this.losses++;
    this.messageRules = { emit: { isReply: false, onLoss, isRouted: true }, send: { isReply: false, onLoss } };
    this.replyRules = { isReply: true, onLoss };
  }

  /** An event or a request. */
  encodeMessage(
    pattern: string,
    data: unknown,
    metadata: EventMetadata | undefined,
    maxBytes: number,
    action: 'emit' | 'send',
  ): Uint8Array {
    if (this.mode === 'json') data = toJsonValue(pattern, data, maxBytes, action);
    const { losses } = this;
    const payload = writeEvent(pattern, data, metadata, maxBytes, action, this.messageRules[action]);
    return this.losses === losses ? payload : this.warnOnce(pattern, payload, data, maxBytes, false);
  }

  encodeReply(pattern: string, value: unknown, maxBytes: number): Uint8Array {
    if (this.mode === 'json') value = toJsonValue(pattern, value, maxBytes, 'send');
    const { losses } = this;
    const payload = writeEvent(VALUE, value, undefined, maxBytes, 'send', this.replyRules);
    return this.losses === losses ? payload : this.warnOnce(pattern, payload, value, maxBytes, true);
  }

  encodeError(error: unknown, maxBytes: number): Uint8Array {
    try {
      if (this.mode === 'json') error = toJsonValue(ERROR, error, maxBytes, 'send');
    } catch (failure) {
      // The caller is better served by the handler's error, with its bigint, than by one about JSON.
      if (!(failure instanceof GwyhEncodeError)) throw failure;
    }
    return writeEvent(ERROR, error, undefined, maxBytes, 'send', ERROR_RULES);
  }

  /** Finds the path by encoding again, strictly, so that no other message pays for it. Returns the payload. */
  private warnOnce(
    pattern: string,
    payload: Uint8Array,
    data: unknown,
    maxBytes: number,
    isReply: boolean,
  ): Uint8Array {
    if (this.warned.size === MAX_WARNINGS || this.warned.has(pattern)) return payload;
    const copy = payload.slice();
    try {
      writeEvent(pattern, data, undefined, maxBytes, 'send', { isReply, onLoss: undefined });
    } catch (error) {
      this.warned.add(pattern);
      const { message } = error as Error;
      // Both kinds of error begin with `Cannot send "pattern": `.
      const problem = message.slice(new GwyhEncodeError(pattern, '', undefined, 'send').message.length);
      this.logger.warn(
        'GWYH_EVENT_PAYLOAD_LOSSY',
        `${isReply ? 'A reply to' : 'A message to'} ${JSON.stringify(pattern.slice(0, MAX_PATTERN_LENGTH))} could not be serialized intact, ` +
          `and was sent as JSON.stringify() would send it: ${problem}. Set "payloads" to "strict" to refuse such data. ` +
          (this.warned.size < MAX_WARNINGS ? 'Logged once per pattern.' : 'Further patterns are not logged.'),
      );
    }
    return copy;
  }
}
