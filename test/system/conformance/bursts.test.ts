// A listener takes a burst in at once, as it does from a broker. The sender is a separate process.
import 'reflect-metadata';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Controller } from '@nestjs/common';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { describe, expect, it, onTestFinished } from 'vitest';
import { NAMES } from './deployments.js';
import { TRANSPORTS } from './transports.js';

const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));

/** The handler blocks for 10 ms at first. Then the test steps in, and soon afterwards the rest is quick. */
const INTERRUPT_AT = 200;
const QUICK_FROM = 250;

/** A sender gossips its events at first, and sends them directly after this long, ms. */
const SETTLED_MS = 2_500;

async function startBurst(name, burst, interrupt) {
  const handled = [];
  let sender;

  @Controller()
  class Products {
    @EventPattern('product.changed')
    changed({ id }) {
      if (handled.length < QUICK_FROM) Atomics.wait(NEVER_NOTIFIED, 0, 0, 10);
      if (handled.push(id) === INTERRUPT_AT) interrupt(sender);
    }

    @MessagePattern('product.count')
    count() {
      return handled.length;
    }
  }

  const module = { module: class Listener {}, controllers: [Products] };
  const { app, client } = await TRANSPORTS[name].start(module, onTestFinished);
  onTestFinished(() => app.close());
  const settings = JSON.stringify({ transport: client.transport, options: client.options, ...burst });
  sender = fork(new URL('burst-sender.mjs', import.meta.url), [settings], { execArgv: [] });
  onTestFinished(() => void sender.kill('SIGKILL'));
  return { sender, handled };
}

describe.each(NAMES.filter(name => name !== 'GwyhServer'))('a burst on %s', name => {
  it("starts before its sender's next request", async () => {
    const { sender } = await startBurst(name, { count: 600, delayMs: SETTLED_MS }, child => child.send('count'));
    const [seen] = await once(sender, 'message');
    expect(seen).toBe(600);
  });

  it.each([0, SETTLED_MS])(
    'is handled in order although its sender is killed, if it began after %i ms',
    async delayMs => {
      const { handled } = await startBurst(name, { count: 3_000, delayMs }, child => child.kill('SIGKILL'));
      await expect.poll(() => handled.length, { timeout: 20_000 }).toBe(3_000);
      expect(handled).toEqual([...handled.keys()]);
    },
  );
});
