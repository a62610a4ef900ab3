import { BadRequestException } from '@nestjs/common';
import { RpcException } from '@nestjs/microservices';
import { expect, it } from 'vitest';
import { describeHandlerError, summarizeError } from '../../../../../lib/nest/server/errors/handler-errors.js';
import { throwing } from '../../servers.js';

it.each([
  ['a text', 'No.', 'Error', 'No.'],
  ['null', null, 'Error', 'null'],
  ['an object with a message', { message: 'No.', secret: 1 }, 'Error', 'No.'],
  ['an object without one', { secret: 1 }, 'Error', "An object with the properties [ 'secret' ]"],
  [
    'an object whose message holds objects',
    { message: [{ secret: 1 }] },
    'Error',
    "An object with the properties [ 'message' ]",
  ],
  ['an error with a name', Object.assign(new Error('No.'), { name: 'Refusal' }), 'Refusal', 'No.'],
  ['an error with an empty name', Object.assign(new Error('No.'), { name: '' }), 'Error', 'No.'],
  ['an RpcException', new RpcException({ code: 7 }), 'RpcException', '{ code: 7 }'],
  ['the complaints of a pipe', new BadRequestException(['a', 'b']), 'BadRequestException', 'a; b'],
  [
    'an error that throws',
    Object.defineProperty(new Error(), 'name', { get: throwing(1) }),
    'Error',
    'The error cannot be read.',
  ],
])('%s has a summary without the values of its properties', (_, error, name, message) => {
  expect(summarizeError(error)).toEqual({ name, message });
});

it('an error without a stack is described by its message', () => {
  expect(describeHandlerError(Object.assign(new Error('No.'), { stack: undefined }))).toBe('No.');
});
