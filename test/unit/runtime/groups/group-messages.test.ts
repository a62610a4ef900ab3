import { describe, expect, it } from 'vitest';
import { UNICAST_EXTRA_BYTES } from '../../../../lib/engine/index.js';
import {
  decodeFailure,
  decodeGroupMessage,
  decodeNumber,
  decodeWithHeader,
  encodeFailure,
  encodeNumber,
  FAILED,
  withoutHeader,
} from '../../../../lib/runtime/messaging/group-messages.js';
import { encode } from './group-lab.js';
import { times } from '../node-lab.js';

function withJson(json) {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(Buffer.byteLength(json));
  return Buffer.concat([length, Buffer.from(json), encode(1)]);
}

describe('an event', () => {
  const message = {
    sequence: 2 ** 48 - 1,
    group: 'grüppe',
    attempt: 12,
    pattern: 'a\0\x01b',
    payload: Buffer.from('x'),
  };
  const header = { origin: { id: 'n', zone: 'eu' }, zones: ['eu'], service: 'сервис'.repeat(40), pauseMs: 5 };

  it('survives with its header, and is the plain form without it', () => {
    const body = encode(0, { ...message, header });
    expect(decodeWithHeader(body)).toEqual({ ...message, header });
    expect(withoutHeader(body)).toEqual(encode(0, message));
  });

  it('is malformed if it is cut before its payload', () => {
    const body = encode(1, { header });
    expect(times(body.length, length => decodeWithHeader(body.subarray(0, length))).filter(Boolean)).toEqual([]);
    expect(decodeWithHeader(body)).toMatchObject({ sequence: 1 });
  });

  it.each([
    '',
    '{',
    'null',
    '1',
    '{"zones":"eu"}',
    '{"zones":[1]}',
    '{"zones":null}',
    '{"service":1}',
    '{"service":null}',
    '{"origin":{"id":"n"}}',
    '{"origin":null}',
    '{"pauseMs":"1"}',
    '{"pauseMs":1e999}',
    '{"error":{"name":"Error"}}',
  ])('with the header %j is malformed', json => expect(decodeWithHeader(withJson(json))).toBeUndefined());

  it('may have header fields of later releases', () => {
    expect(decodeWithHeader(withJson('{"priority":1}'))).toMatchObject({ sequence: 1 });
  });

  it.each(['x', '1.5', '0'])('with the attempt %j is malformed', attempt => {
    expect(decodeGroupMessage(encode(1, { group: `g\x01${attempt}` }))).toBeUndefined();
  });

  it('of the largest size fits a message when it is offered with the longest error', () => {
    const error = decodeFailure(encodeFailure({ name: 'Error', message: '語'.repeat(2_000) }));
    const origin = { id: 'e'.repeat(32), zone: 'eu' };
    expect(encode(1, { header: { origin, error, mayHaveRun: true } }).length).toBeLessThanOrEqual(UNICAST_EXTRA_BYTES);
  });
});

describe('a failure', () => {
  it.each([1_024, 1_025])('with a text of %i characters keeps 1,024', length => {
    const text = 'x'.repeat(1_024);
    const failure = { name: 'x'.repeat(length), message: 'x'.repeat(length), isFinal: true };
    expect(decodeFailure(encodeFailure(failure))).toEqual({ name: text, message: text, isFinal: true });
  });

  it.each(['', '{', 'null', '{"name":1,"message":""}'])('with the body %j has no description', json => {
    expect(decodeFailure(Buffer.concat([FAILED, Buffer.from(json)]))).toBeUndefined();
  });
});

it('a number is rounded up, and needs six bytes', () => {
  expect([0, 1.1, 2 ** 48 - 1].map(each => decodeNumber(encodeNumber(each)))).toEqual([0, 2, 2 ** 48 - 1]);
  expect([undefined, Buffer.alloc(5)].map(each => decodeNumber(each))).toEqual([undefined, undefined]);
});
