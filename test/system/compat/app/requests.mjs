// The request handlers of instance.mjs, and its commands that call them.
import { Controller } from '@nestjs/common';
import { Ctx, MessagePattern, Payload, RpcException } from '@nestjs/microservices';
import { GwyhRecord } from 'nestjs-gwyh';
import { interval, lastValueFrom, map, NEVER, range, startWith, take, toArray } from 'rxjs';
import { PAYLOADS, replyBody } from './payloads.mjs';

/** An object, so that all versions must normalise patterns alike. */
const PATTERN = { cmd: 'ask', revision: 1 };

/** The handler's behaviour, by the `kind` of the request. */
const REPLIES = {
  echo: ({ data }, reply) => reply({ data }),
  stream: ({ count, bytes }, reply) => range(count).pipe(map(i => reply({ data: replyBody(i, bytes) }))),
  slowStream: ({ count, bytes }, reply) =>
    interval(20).pipe(
      take(count),
      map(i => reply({ data: replyBody(i, bytes) })),
    ),
  endless: (_, reply) => NEVER.pipe(startWith(reply({}))),
  silent: () => NEVER,
  withError: (_, reply) => reply({ data: Object.assign(new RangeError('too far'), { code: 7 }) }),
  nothing: () => undefined,
  failure() {
    throw new RpcException({ code: 7, message: 'out of stock' });
  },
};

export function createController(getNode) {
  class RequestsController {
    handle(request, context) {
      const { id } = context.getHeaders();
      // Reported like an event, so that a request that runs twice counts as a duplicate.
      process.send({ event: { id, origin: context.getOrigin().id } });
      context.getSignal().addEventListener('abort', () => process.send({ event: { id: `${id}/cancelled` } }));
      return REPLIES[request.kind](request, fields => ({ server: getNode().id, ...fields }));
    }
  }
  const { prototype } = RequestsController;
  Payload()(prototype, 'handle', 0);
  Ctx()(prototype, 'handle', 1);
  MessagePattern(PATTERN)(prototype, 'handle', Object.getOwnPropertyDescriptor(prototype, 'handle'));
  Controller()(RequestsController);
  return RequestsController;
}

// Payloads are named, because IPC would lose their classes.
const toRecord = (id, { payload, ...request }) => new GwyhRecord({ ...request, data: PAYLOADS[payload]?.data }, { id });
const describe = error => (error instanceof Error ? { name: error.name, message: error.message } : error);

export function createCommands(client) {
  return {
    /** Resolves with `{ values }` or `{ error }`. Unsubscribes after `limit` values. */
    send: (id, request, { limit = Infinity, ...options } = {}) =>
      lastValueFrom(client.send(PATTERN, toRecord(id, request), options).pipe(take(limit), toArray())).then(
        values => ({ values }),
        error => ({ error: describe(error) }),
      ),

    /** IPC would lose what is not enumerable. */
    async readError(id, options) {
      const { data } = await lastValueFrom(client.send(PATTERN, toRecord(id, { kind: 'withError' }), options));
      return { code: data.code, name: data.name, message: data.message };
    },

    /** Resolves with `{ value }` or `{ error }` by member id. */
    async sendAll(id, request, options) {
      const results = await lastValueFrom(client.sendAll(PATTERN, toRecord(id, request), options).pipe(toArray()));
      return new Map(
        results.map(({ member, value, error }) => [member.id, error ? { error: describe(error) } : { value }]),
      );
    },
  };
}
