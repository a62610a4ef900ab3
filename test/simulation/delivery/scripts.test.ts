// A script starts, sends one message without waiting for its join, and closes.
import { MessagePattern } from '@nestjs/microservices';
import { isObservable, lastValueFrom } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { GwyhCache, GwyhCacheModule } from '../../../lib/cache/index.js';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { handler } from '../../unit/nest/applications.js';
import { createAppCluster, on, settle, startApp } from './applications.js';

const keyed = id => new GwyhRecordBuilder(id).setKey('a').build();
const inOwnZone = (client, id) => new GwyhRecordBuilder(id).setZones(client.unwrap().zone).build();
const toMailer = (client, options) => client.forService('mailer', options);
const confirmed = client => toMailer(client, { confirm: true });

/** Each has the number of handlers that run at two replicas. */
const WAYS = [
  ['an event', 2, (client, id) => client.emit('plain', id)],
  ['an event with a key', 2, (client, id) => client.emit('plain', keyed(id))],
  ['an event for a group', 1, (client, id) => client.emit('job', id)],
  ['an event with a key for a group', 1, (client, id) => client.emit('job', keyed(id))],
  ['an event for a service', 2, (client, id) => toMailer(client).emit('plain', id)],
  ['an event with a key for a service', 2, (client, id) => toMailer(client).emit('plain', keyed(id))],
  ["an event for a service's group", 1, (client, id) => toMailer(client).emit('job', id)],
  ["an event for a service's group and replicas", 3, (client, id) => toMailer(client).emit('both', id)],
  ['a confirmed event', 2, (client, id) => confirmed(client).emit('plain', id)],
  ['a confirmed event for a group', 1, (client, id) => confirmed(client).emit('job', id)],
  ['an event for a zone', 2, (client, id) => client.emit('plain', inOwnZone(client, id))],
  ['an event for a service in a zone', 2, (client, id) => toMailer(client).emit('plain', inOwnZone(client, id))],
  ['a request to all', 2, (client, id) => client.sendAll('ask', id)],
  ['a request to all of a service', 2, (client, id) => toMailer(client).sendAll('ask', id)],
  ['a request', 1, (client, id) => client.send('ask', id)],
  ['a request to a service', 1, (client, id) => toMailer(client).send('ask', id)],
];

async function startMailer(cluster, seen) {
  const record = id => seen.push(id);
  const mailer = await startApp(cluster, 'mailer', [
    ...['plain', 'both'].map(pattern => on(pattern, {}, record)),
    ...['job', 'both'].map(pattern => on(pattern, { queue: 'mail' }, record)),
    handler(MessagePattern('ask'), record),
  ]);
  mailer.node.on('missed', missed => seen.push(missed));
}

describe.each([
  ['with', true],
  ['without', false],
])('a script %s @OnGwyhUndelivered()', (_, hasDeadLetters) => {
  async function startScript(cluster, send, imports) {
    const script = await startApp(cluster, 'cron', [], { hasDeadLetters, imports });
    const sent = send(script);
    const closed = (isObservable(sent) ? lastValueFrom(sent) : sent).then(() => script.app.close());
    // With longer steps, the script would have joined before it goes on.
    await cluster.pass(30, 1);
    return { script, closed };
  }

  describe.each([
    ['on a LAN', { latencyMs: 0.25, jitterMs: 0.05 }],
    ['on a slow link that loses packets', { latencyMs: 20, jitterMs: 5, loss: 0.1 }],
  ])('%s', (_network, conditions) => {
    it.each(WAYS)('delivers %s', async (_way, handlers, send) => {
      const cluster = createAppCluster(1, conditions);
      const seen = [];
      await startMailer(cluster, seen);
      await startMailer(cluster, seen);
      await cluster.pass(6_000, 500);
      for (const id of [1, 2]) {
        const { script, closed } = await startScript(cluster, ({ client }) => send(client, id));
        await settle(cluster, closed);
        await cluster.pass(10_000, 500);
        expect(seen.splice(0)).toEqual(Array(handlers).fill(id));
        expect([...script.warnings, ...script.undelivered]).toEqual([]);
      }
    });

    it('delivers an invalidation', async () => {
      const cluster = createAppCluster(1, conditions);
      const { app } = await startApp(cluster, 'shop', [], { imports: [GwyhCacheModule.forRoot()] });
      await startApp(cluster, 'other');
      await cluster.pass(6_000, 500);
      const read = value => Promise.all(['a', 'b'].map(key => app.get(GwyhCache).wrap(key, () => value)));
      await read('old');
      const { closed } = await startScript(cluster, script => script.app.get(GwyhCache).invalidate('a'), [
        GwyhCacheModule.forRoot(),
      ]);
      await settle(cluster, closed);
      expect(await read('new')).toEqual(['new', 'old']);
    });
  });

  async function emitToAbsentService() {
    const cluster = createAppCluster();
    await startApp(cluster, 'shop');
    await cluster.pass(6_000, 500);
    return { cluster, ...(await startScript(cluster, ({ client }) => toMailer(client).emit('plain', 1))) };
  }

  it('delivers an event to a service that starts while the script closes', async () => {
    const { cluster, script, closed } = await emitToAbsentService();
    const seen = [];
    await cluster.pass(2_000);
    await startMailer(cluster, seen);
    await settle(cluster, closed);
    await cluster.pass(10_000, 500);
    expect(seen).toEqual([1]);
    expect(script.warnings).toEqual([]);
  });

  it('reports an event for an absent service after closeTimeoutMs', async () => {
    const { cluster, script, closed } = await emitToAbsentService();
    const startedAt = cluster.network.now();
    await settle(cluster, closed);
    expect(cluster.network.now() - startedAt).toBeLessThan(4_800);
    expect(script.warnings).toEqual([expect.stringContaining('no member belongs to service "mailer"')]);
  });
});
