import { inspect } from 'node:util';
import { HttpException } from '@nestjs/common';
import { RpcException } from '@nestjs/microservices';
import type { HandlerError } from '../../../runtime/internal.js';
import { cutText, describeThrown } from '../../../shared/index.js';
import { isError } from '../../codec/event-types.js';

/** Maximum logged length of error details, which often contain the whole rejected event. */
const MAX_DETAIL = 2_000;

export function describeHandlerError(error: unknown): string {
  if (isError(error)) return describeThrown(error);
  return describeDetail(hasMessage(error) ? error.message : error);
}

export function hasMessage(error: unknown): error is { message: string } {
  return typeof error === 'object' && error !== null && 'message' in error && typeof error.message === 'string';
}

/** The name and message of whatever was thrown, without a stack. Never throws. */
export function summarizeError(error: unknown): HandlerError {
  try {
    if (!isError(error)) return { name: 'Error', message: summarizeValue(error) };
    // Many subclasses, such as RpcException, leave their name unset.
    const name = error.name === 'Error' ? error.constructor.name : error.name;
    return { name: String(name || 'Error'), message: messageOf(error) };
  } catch {
    return { name: 'Error', message: 'The error cannot be read.' };
  }
}

/** A summary leaves the process, so it names an object's properties without their values. */
function summarizeValue(value: unknown): string {
  if (typeof value !== 'object' || value === null) return describeDetail(value);
  if ('message' in value && [value.message].flat().every(part => typeof part !== 'object')) {
    return describeDetail(value.message);
  }
  return describeDetail(`An object with the properties ${describeDetail(Object.keys(value))}`);
}

/** Nest's exceptions keep their details, such as the complaints of a `ValidationPipe`, out of their message. */
function messageOf(error: Error): string {
  let detail: unknown = error.message;
  if (error instanceof HttpException) detail = error.getResponse();
  else if (error instanceof RpcException) detail = error.getError();
  const message = (detail as { message?: unknown } | undefined)?.message ?? detail;
  return describeDetail(Array.isArray(message) ? message.slice(0, MAX_DETAIL).map(describeDetail).join('; ') : message);
}

/** Returns a string as it is and inspects any other value on one line. Truncates both. */
export function describeDetail(detail: unknown): string {
  const limits = { depth: 4, maxArrayLength: 20, maxStringLength: 500, compact: true, breakLength: Infinity };
  return cutText(typeof detail === 'string' ? detail : inspect(detail, limits), MAX_DETAIL);
}
