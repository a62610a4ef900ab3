import { hideSecrets } from './hide-secrets.js';
import { cutText, fitsDigits, MAX_PARSED_LENGTH } from './text-size.js';

/** Passed to a GwyhOptionsError in place of a value that may be a key. */
export const REDACTED = Symbol('redacted');

/**
 * Base class of all error classes that this package exports.
 *
 * @publicApi
 */
export class GwyhError extends Error {}

/**
 * An option or environment variable is invalid. The message names it, its value (unless secret) and the remedy.
 *
 * @publicApi
 */
export class GwyhOptionsError extends GwyhError {
  /** @internal */
  protected static readonly subject: string = 'Option';
  override readonly name: 'GwyhOptionsError' | 'GwyhArgumentError' = 'GwyhOptionsError';

  constructor(
    /** Name of the option or variable, such as `heartbeat.missed` or `GWYH_PEERS[1]`. */
    readonly option: string,
    value: unknown,
    fix: string,
  ) {
    const problem = value === REDACTED ? 'is invalid' : `cannot be ${describeValue(value)}`;
    super(`${new.target.subject} "${shorten(option)}" ${problem}: ${fix}`);
  }
}

/**
 * An argument of a function or method is invalid. `option` is the name of the parameter.
 *
 * @publicApi
 */
export class GwyhArgumentError extends GwyhOptionsError {
  /** @internal */
  protected static override readonly subject = 'Argument';
  override readonly name = 'GwyhArgumentError';
}

/**
 * The socket could not be bound.
 *
 * @publicApi
 */
export class GwyhBindError extends GwyhError {
  override readonly name = 'GwyhBindError';

  constructor(
    bind: string,
    /** The operating system's code, such as `EADDRINUSE`. */
    readonly code: string,
    cause: unknown,
  ) {
    super(`Cannot bind "${bind}": ${explainBindFailure(code, cause)}`, { cause });
  }
}

/**
 * `ready()` timed out: no other node was found, or none subscribed to this one. Or an event was not sent,
 * because this instance has reached none of its `peers` in the 15 s or more since its start.
 *
 * @publicApi
 */
export class GwyhNotReadyError extends GwyhError {
  override readonly name = 'GwyhNotReadyError';
}

/**
 * The message is larger than `maxMessageBytes`.
 *
 * @publicApi
 */
export class GwyhMessageTooLargeError extends GwyhError {
  override readonly name = 'GwyhMessageTooLargeError';

  constructor(
    /** The size of the message. */
    readonly bytes: number,
    /** The limit that it exceeds, in bytes. */
    readonly limit: number,
  ) {
    super(`The message has ${bytes} bytes, more than the ${limit} of the option "maxMessageBytes".`);
  }
}

/**
 * The send queue is full. For backpressure, use `await node.broadcast(...)` or `await lastValueFrom(client.emit(...))`.
 * Awaiting the Observable itself has no effect.
 *
 * @publicApi
 */
export class GwyhQueueFullError extends GwyhError {
  override readonly name = 'GwyhQueueFullError';

  constructor(
    operation: 'broadcast' | 'request' | 'message' = 'broadcast',
    fix = operation === 'message' ? 'Check the receiver' : `Await each ${operation} before sending the next`,
  ) {
    super(`The send queue is full. ${fix}, lower the send rate, or raise "maxSendQueueBytes".`);
  }
}

/**
 * The node is not running: it was closed, or not started yet.
 *
 * @publicApi
 */
export class GwyhClosedError extends GwyhError {
  override readonly name = 'GwyhClosedError';
}

function explainBindFailure(code: string, cause: unknown): string {
  if (code === 'EACCES' && process.platform === 'win32') return RESERVED_PORT_FIX;
  if (!(cause as { isOwnPort?: boolean } | undefined)?.isOwnPort) return BIND_FIXES[code] ?? code;
  return (
    'another application or node of this process has this port, such as an application context that is still open. ' +
    'Close that one first, or choose another port.'
  );
}

/** Instances find each other only through the default port, so another port takes more than `bind`. */
export const OWN_PORT_FIX =
  'List that port in "peers" on all nodes of the cluster, set it in "bind" on one of them, and bind port 0 on the others.';

const RESERVED_PORT_FIX =
  'Windows has reserved this port, usually for Hyper-V, WSL or Docker Desktop. Choose a port outside the ranges of ' +
  `"netsh interface ipv4 show excludedportrange protocol=udp". ${OWN_PORT_FIX}`;

const BIND_FIXES: Record<string, string> = {
  EADDRINUSE:
    'another process has this port. Choose another port, or 0 for any free one. A script beside the application needs 0.',
  EADDRNOTAVAIL: 'this machine has no such address. Bind one of its own, or 0.0.0.0 for all.',
  EACCES: 'this user may not bind that port. Choose one above 1023.',
  ERR_ACCESS_DENIED: "Node.js's permission model denies the network. Add --allow-net.",
  ENOTFOUND: 'the name is unknown. Bind an address, or a name that resolves to one of this machine.',
};

/** Formats a value for a message. Shortens text, escapes control characters, and hides keys and passwords. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string') {
    if (value.length > MAX_PARSED_LENGTH) return `a string of ${value.length} characters`;
    const quoted = JSON.stringify(shorten(hideSecrets(value)));
    return quoted.replace(
      /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
      character => `\\u{${character.codePointAt(0)!.toString(16)}}`,
    );
  }
  if (typeof value === 'number' || value === null) return String(value);
  if (typeof value === 'bigint' && fitsDigits(value, MAX_SHOWN_LENGTH)) return String(value);
  return `a value of type ${Array.isArray(value) ? 'array' : typeof value}`;
}

/** Long enough for the path of a file. */
const MAX_SHOWN_LENGTH = 200;

function shorten(text: string): string {
  if (text.length <= MAX_SHOWN_LENGTH) return text;
  const start = cutText(text, MAX_SHOWN_LENGTH);
  return `${start}... (${text.length - start.length} more characters)`;
}
