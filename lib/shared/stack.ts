import { format } from 'node:util';
import { escapeControls } from './escape-controls.js';
import { cutForLog } from './text-size.js';

/** The only line break that a log entry keeps. What follows it is indented, so it cannot pass for another entry. */
const FRAME = '\n    at ';

/** What was thrown, without its stack frames. `Log.error()` adds those. */
export function describeThrown(thrown: unknown): string {
  return cutForLog(splitStack(thrown).text);
}

/** The escaped stack frames of an error, each on a new line. Empty for any other value. */
export function framesOf(thrown: unknown): string {
  return isError(thrown) ? cutForLog(splitStack(thrown).frames.split(FRAME).map(escapeControls).join(FRAME)) : '';
}

function splitStack(thrown: unknown): { text: string; frames: string } {
  if (!isError(thrown)) return { text: format('%s', thrown), frames: '' };
  const message = String(thrown.message);
  const stack = String(thrown.stack ?? message);
  // The message may quote received text that looks like a frame.
  const start = stack.indexOf(FRAME, stack.includes(message) ? stack.indexOf(message) + message.length : 0);
  return start === -1 ? { text: stack, frames: '' } : { text: stack.slice(0, start), frames: stack.slice(start) };
}

/** Under Jest, errors from Node.js itself belong to another realm. */
function isError(value: unknown): value is Error {
  return Error.isError(value) || value instanceof Error;
}
