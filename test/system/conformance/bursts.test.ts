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
const block = ms => Atomics.wait(NEVER_NOTIFIED, 0, 0, ms);

/** The handler blocks for 10 ms at first. Then the test steps in, and soon afterwards the rest is quick. */
const INTERRUPT_AT = 200;
const QUICK_FROM = 250;

/** A sender gossips its events at first, and sends them directly after this long, ms. */
const SETTLED_MS = 2_500;

/** Starts a listener, which calls `onEvent` with the number of events so far, and then its sender. */
async function start(name, burst, onEvent) {
  const handled = [];

  @Controller()
  class Products {
    @EventPattern('product.changed')
    changed({ id }) {
      onEvent(handled.push(id));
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
  const sender = fork(new URL('burst-sender.mjs', import.meta.url), [settings], { execArgv: [] });
  onTestFinished(() => void sender.kill('SIGKILL'));
  return { app, sender, handled };
}

async function startBurst(name, burst, interrupt) {
  const started = await start(name, burst, count => {
    if (count <= QUICK_FROM) block(10);
    if (count === INTERRUPT_AT) interrupt(started.sender);
  });
  return started;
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

  it('is handled before a stop ends, although that takes over 5 s', async () => {
    let stop;
    const stopped = new Promise(resolve => (stop = () => resolve(app.close())));
    const burst = { count: 800, delayMs: 500, textLength: 0, isAnnounced: true };
    const { app, sender, handled } = await start(name, burst, count => {
      block(9);
      // The timer stands for a signal.
      if (count === 1) setTimeout(stop, 1_000);
    });
    // The whole burst arrives before the listener reads any of it.
    sender.once('message', () => block(2_500));
    await stopped;
    expect(handled).toHaveLength(800);
  });
});
