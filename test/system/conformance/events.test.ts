// What a broker guarantees for events. `npm run test:system -- conformance` also runs it on NATS and on Nest 11.
import 'reflect-metadata';
import { setTimeout as pause } from 'node:timers/promises';
import { Controller } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientsModule, EventPattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { QUIET, TRANSPORTS } from './transports.js';

const names = process.env.CONFORMANCE_TRANSPORTS?.split(',') ?? ['GwyhModule', 'GwyhServer'];
const numbers = length => Array.from({ length }, (_, i) => i);
const PATIENT = { timeout: 10_000 };

/** The `queue` option of each server. */
const SERVICES = ['students', 'students', 'teachers', 'teachers', undefined];

/** The handlers of one server, which append `{ server, id }` to `runs`. */
function moduleOf(server: number, runs: object[]) {
  @Controller()
  class Handlers {
    @EventPattern('ping', { queue: '' })
    ping(id) {
      runs.push({ server, id });
    }

    @EventPattern('user.created')
    created({ id }) {
      runs.push({ server, id });
    }

    @EventPattern('account.*', { queue: '' })
    account({ id }) {
      runs.push({ server, id });
    }

    @EventPattern('invoice.>', { queue: 'billing' })
    invoice({ id }) {
      runs.push({ server, id });
    }

    @EventPattern(['order.created', 'order.paid', 'parcel.*'])
    order({ id }) {
      runs.push({ server, id });
    }
  }
  return { module: class Server {}, controllers: [Handlers] };
}

describe.each(names)('events on %s', name => {
  const closers = [];
  const runs = [];
  let client;

  const idsAt = (...servers) => runs.filter(({ server }) => servers.includes(server)).map(({ id }) => id);
  const sortedIdsAt = (...servers) => idsAt(...servers).toSorted((a, b) => a - b);

  /** Emits without waiting, in sizes from a few bytes to 150 kB. */
  async function emitMixed(count, patterns) {
    const sizes = [2_000, 0, 150_000, 0, 0, 20_000, 0];
    const emit = id => client.emit(patterns[id % patterns.length], { id, text: 'x'.repeat(sizes[id % sizes.length]) });
    await Promise.all(numbers(count).map(id => lastValueFrom(emit(id), { defaultValue: undefined })));
  }

  beforeAll(async () => {
    let first;
    for (const [index, queue] of SERVICES.entries()) {
      const onClose = close => closers.unshift(close);
      const server = await TRANSPORTS[name].start(moduleOf(index, runs), onClose, { queue, beside: first?.client });
      closers.unshift(() => server.app.close());
      first ??= server;
    }
    const imports = [ClientsModule.register([{ name: 'CLIENT', ...first.client }])];
    const caller = await NestFactory.createApplicationContext({ module: class Caller {}, imports }, QUIET);
    closers.unshift(() => caller.close());
    client = caller.get('CLIENT');
    // Until an event has reached every server, some of them may still be connecting.
    let id = 0;
    do {
      client.emit('ping', ++id);
      await pause(50);
    } while (runs.filter(run => run.id === id).length < SERVICES.length);
  });
  beforeEach(() => void runs.splice(0));
  afterAll(async () => {
    for (const close of closers) await close();
  });

  it("runs an event once in each server's queue group, and on every server without one", async () => {
    await emitMixed(30, ['user.created']);
    await expect.poll(() => runs.length, PATIENT).toBeGreaterThanOrEqual(90);
    expect([sortedIdsAt(0, 1), sortedIdsAt(2, 3), sortedIdsAt(4)]).toEqual(Array(3).fill(numbers(30)));
  });

  it('runs a wildcard handler for each event, without an option', async () => {
    await emitMixed(20, ['account.created', 'account.deleted']);
    await expect.poll(() => idsAt(4), PATIENT).toEqual(numbers(20));
    await expect.poll(() => runs.length, PATIENT).toBe(20 * SERVICES.length);
  });

  it("prefers a handler's queue to the server's, and spreads its wildcard events", async () => {
    for (const id of numbers(100)) await lastValueFrom(client.emit(`invoice.${id}.sent`, { id }));
    await expect.poll(() => runs.length, PATIENT).toBeGreaterThanOrEqual(100);
    expect(sortedIdsAt(0, 1, 2, 3, 4)).toEqual(numbers(100));
    expect(new Set(runs.map(({ server }) => server)).size).toBeGreaterThan(1);
  });

  it('keeps the order of an emitter across sizes and patterns, with and without a group', async () => {
    await emitMixed(30, ['order.created', 'order.paid', 'parcel.sent']);
    await expect.poll(() => runs.length, PATIENT).toBeGreaterThanOrEqual(90);
    expect(idsAt(4)).toEqual(numbers(30));
    for (const member of [0, 1, 2, 3]) expect(idsAt(member)).toEqual(sortedIdsAt(member));
  });
});
