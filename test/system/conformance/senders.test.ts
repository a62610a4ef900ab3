// What a sender can rely on with a broker, without any option.
import 'reflect-metadata';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Controller } from '@nestjs/common';
import { ClientProxyFactory, EventPattern } from '@nestjs/microservices';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhClientProxy } from '../../../lib/index.js';
import { NAMES } from './deployments.js';
import { TRANSPORTS } from './transports.js';

const PATIENT = { timeout: 10_000 };

async function start(name, beside) {
  const runs = [];

  @Controller()
  class Handlers {
    @EventPattern('cache.invalidate')
    invalidate(data) {
      runs.push(data);
    }

    @EventPattern('mail.send', { queue: 'mail' })
    send(data) {
      runs.push(data);
    }
  }

  const module = { module: class Server {}, controllers: [Handlers] };
  const { app, client } = await TRANSPORTS[name].start(module, onTestFinished, { beside });
  onTestFinished(() => app.close());
  return { app, client, runs };
}

/** The client with which the application itself would emit. */
function ownClientOf(name, { app, client }) {
  if (name === 'GwyhModule') return app.get(GwyhClientProxy);
  const own = name === 'nats' ? ClientProxyFactory.create(client) : new GwyhClientProxy(app.unwrap());
  onTestFinished(() => own.close());
  return own;
}

describe.each(NAMES)('a sender on %s', name => {
  it('runs its own handler, as the other instances do', async () => {
    const other = await start(name);
    const sender = await start(name, other.client);
    const client = ownClientOf(name, sender);
    await client.connect();
    const ids = Array.from({ length: 20 }, (_, id) => id);
    for (const id of ids) client.emit('cache.invalidate', id);
    await expect.poll(() => [sender.runs, other.runs], PATIENT).toEqual([ids, ids]);
  });

  it('has delivered its event or job if it exits right after an awaited emit', async () => {
    const { client, runs } = await start(name);
    const expected = [];
    const scripts = ['cache.invalidate', 'mail.send'].flatMap(pattern =>
      [0, 100, 1_500].map(delayMs => ({ pattern, delayMs })),
    );
    // Only the first emit waits for the join. A later job must wait for its worker by itself.
    scripts.push({ earlier: 'import.started', pattern: 'mail.send', delayMs: 200 });
    for (const each of scripts) {
      const settings = JSON.stringify({ transport: client.transport, options: client.options, ...each });
      const script = fork(new URL('script.mjs', import.meta.url), [settings], { execArgv: [], silent: true });
      expect(await once(script, 'exit')).toEqual([0, null]);
      expected.push(`${each.pattern} ${each.delayMs}`);
    }
    await expect.poll(() => runs.toSorted(), PATIENT).toEqual(expected);
  });
});
