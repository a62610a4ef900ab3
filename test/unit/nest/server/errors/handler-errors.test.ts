import { RpcException } from '@nestjs/microservices';
import { expect, it } from 'vitest';
import { describeHandlerError } from '../../../../../lib/nest/server/errors/handler-errors.js';

it.each([
  ['an Error by its name and message', new Error('kaput'), /^Error: kaput$/],
  [
    'an object with a message, as Nest makes of errors, by the message',
    { status: 'error', message: 'kaput' },
    /^kaput$/,
  ],
  [
    'an object of the application by what it holds',
    new RpcException({ code: 'GONE' }).getError(),
    /^{ code: 'GONE' }$/,
  ],
  [
    'an object whose message is none by what it holds',
    { message: { code: 'GONE' } },
    /^{ message: { code: 'GONE' } }$/,
  ],
  ['plain text as it is', 'kaput', /^kaput$/],
])('tells %s', (_, error, expected) => {
  expect(describeHandlerError(error)).toMatch(expected);
});
