import { ClientProxy } from '@nestjs/microservices';
import { firstValueFrom, lastValueFrom } from 'rxjs';
import { describe, expect, it, vi } from 'vitest';
import { GwyhClientProxy } from '../../../../lib/nest/client/gwyh.client.js';
import { GwyhEncodeError, GwyhEventsOnlyError } from '../../../../lib/nest/errors/gwyh.errors.js';
import { GwyhRecord, GwyhRecordBuilder } from '../../../../lib/nest/client/gwyh.record.js';
import { GwyhClosedError } from '../../../../lib/shared/errors.js';
import { Peer } from '../peer.js';
import { startNode } from '../loopback.js';
import { MemoryLogger } from '../memory-logger.js';

async function createClient(options: { serializer?: { serialize(packet: never): unknown } } = {}) {
  const { peer, node } = await Peer.start();
  const logger = new MemoryLogger();
  return { peer, node, logger, client: new GwyhClientProxy(node, { logger, ...options }) };
}

const wrap = (packet: { pattern: string; data: unknown }) => ({ ...packet, data: { v: 1, body: packet.data } });

const settled = () => new Promise(resolve => setImmediate(resolve));

describe('emit()', () => {
  it('sends without being subscribed to', async () => {
    const { client, peer } = await createClient();
    client.emit('a', { key: 1 });
    await settled();
    expect(peer.received()).toEqual([{ pattern: 'a', data: { key: 1 } }]);
  });

  it('sends once, however often it is subscribed to', async () => {
    const { client, peer } = await createClient();
    const emitted = client.emit('a', 1);
    await Promise.all([lastValueFrom(emitted), lastValueFrom(emitted)]);
    expect(peer.received()).toHaveLength(1);
  });

  it('completes with one undefined value, for late subscribers too', async () => {
    const { client } = await createClient();
    const emitted = client.emit('a', 1);
    expect(await firstValueFrom(emitted)).toBeUndefined();
    await settled();
    expect(await lastValueFrom(emitted)).toBeUndefined();
  });

  it('is complete at once when the node is running and accepts the event', async () => {
    const { client } = await createClient();
    await client.connect();
    let isComplete = false;
    client.emit('a', 1).subscribe({ complete: () => (isComplete = true) });
    expect(isComplete).toBe(true);
    expect(client.metrics()).toMatchObject({ emitsAccepted: 1, emitsFailed: 0 });
  });

  it('keeps the order of calls nobody waits for, before and after the node has started', async () => {
    const { client, peer } = await createClient();
    client.emit('e', 0);
    const connected = client.connect().then(() => client.emit('e', 2));
    client.emit('e', 1);
    await connected;
    client.emit('e', 3);
    await settled();
    client.emit('e', 4);
    await settled();
    expect(peer.received().map(({ data }) => data)).toEqual([0, 1, 2, 3, 4]);
  });

  it('sends the data as it was at the call', async () => {
    const { client, peer } = await createClient();
    const data = { key: 'before' };
    client.emit('a', data);
    data.key = 'after';
    await settled();
    expect(peer.received()[0]!.data).toEqual({ key: 'before' });
  });

  it('sends nothing as undefined, null as null, and everything falsy as it is', async () => {
    const { client, peer } = await createClient();
    client.emit('a');
    for (const data of [undefined, null, 0, '', false]) client.emit('a', data);
    await settled();
    expect(peer.received().map(({ data }) => data)).toEqual([undefined, undefined, null, 0, '', false]);
  });

  it('normalises object and number patterns as @EventPattern() does', async () => {
    const { client, peer } = await createClient();
    client.emit({ b: 1, a: { c: 'x' } }, 1);
    client.emit(7, 1);
    await settled();
    expect(peer.received().map(({ pattern }) => pattern)).toEqual(['{"a":{"c":"x"},"b":1}', '7']);
  });

  it.each([undefined, null, true, Symbol('s')])('fails on the pattern %s', async pattern => {
    const { client, peer } = await createClient();
    await expect(lastValueFrom(client.emit(pattern, 1))).rejects.toThrow('the pattern must be a string');
    expect(peer.received()).toHaveLength(0);
  });

  it('sends the data, headers and zones of a record', async () => {
    const { client, peer, node } = await createClient();
    client.emit('a', new GwyhRecordBuilder({ key: 1 }).setHeaders({ tenant: 't' }).setZones([node.zone]).build());
    client.emit('elsewhere', new GwyhRecordBuilder().setZones(['x', 'y']).build());
    client.emit('b', new GwyhRecord(undefined, { tenant: 't' }));
    client.emit('c', new GwyhRecord(3));
    await settled();
    expect(peer.received()).toEqual([
      { pattern: 'a', data: { key: 1 }, metadata: { tenant: 't' } },
      { pattern: 'b', data: undefined, metadata: { tenant: 't' } },
      { pattern: 'c', data: 3 },
    ]);
  });

  it('sends what a serializer makes of the packet, at once or later', async () => {
    const now = await createClient({ serializer: { serialize: wrap } });
    now.client.emit('a', new GwyhRecord('x', { h: '1' }));
    const later = await createClient({ serializer: { serialize: async (packet: never) => wrap(packet) } });
    later.client.emit('a', 'y');
    await settled();
    expect(now.peer.received()).toEqual([{ pattern: 'a', data: { v: 1, body: 'x' }, metadata: { h: '1' } }]);
    expect(later.peer.received()).toEqual([{ pattern: 'a', data: { v: 1, body: 'y' } }]);
  });
});

describe('an emit() that fails', () => {
  it('rejects where it is awaited, and is not logged', async () => {
    const { client, node, logger } = await createClient();
    await node.close();
    await expect(lastValueFrom(client.emit('a', 1))).rejects.toThrow(GwyhClosedError);
    await expect(lastValueFrom(client.emit('a', { toJSON: () => JSON.parse('') }))).rejects.toBeInstanceOf(
      GwyhEncodeError,
    );
    expect(logger.lines).toEqual([]);
    expect(client.metrics()).toEqual({ emitsAccepted: 0, emitsFailed: 2, emitsLost: 0 });
  });

  it('does not throw at the call', async () => {
    const { client } = await createClient();
    expect(() => client.emit('a', { f: () => 1 })).not.toThrow();
  });

  it('is logged and counted when nobody subscribed, without flooding the log', async () => {
    const { client, node, logger } = await createClient();
    await node.close();
    for (let i = 0; i < 50; i++) client.emit('a', 1);
    await settled();
    expect(logger.lines).toEqual([
      'error Event "a" was not sent (subscribe to emit() to handle this error): The node was closed. ' +
        'Create a new GwyhNode. [GWYH_EVENT_NOT_SENT]',
    ]);
    expect(client.metrics()).toEqual({ emitsAccepted: 0, emitsFailed: 50, emitsLost: 50 });
  });

  it('is logged for patterns of any kind', async () => {
    const circle: Record<string, unknown> = { cmd: 'a' };
    circle['self'] = circle;
    for (const pattern of [circle, Symbol('s'), null]) {
      const { client, node, logger } = await createClient();
      await node.close();
      client.emit(pattern, 1);
      await settled();
      expect(logger.of('error')).toHaveLength(1);
    }
  });

  it('tells later how many more failed', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    try {
      const { client, node, logger } = await createClient();
      await node.close();
      for (let i = 0; i < 4; i++) client.emit('a', 1);
      await settled();
      vi.advanceTimersByTime(60_000);
      expect(logger.lines[1]).toContain('(and 2 more like this)');
    } finally {
      vi.useRealTimers();
    }
  });

  it('fails with the error of the socket when the node cannot start, and can be tried again', async () => {
    const { client, peer } = await createClient();
    const freePort = peer.takePort();
    await expect(lastValueFrom(client.emit('a', 1))).rejects.toMatchObject({ name: 'GwyhBindError' });
    freePort();
    await lastValueFrom(client.emit('a', 2));
    expect(peer.received().map(({ data }) => data)).toEqual([2]);
  });
});

describe('send()', () => {
  it('fails at once and says what to use', async () => {
    const { client, node } = await createClient();
    const failure = await firstValueFrom(client.send('a', 1)).catch((error: unknown) => error);
    expect(failure).toBeInstanceOf(GwyhEventsOnlyError);
    expect((failure as Error).message).toContain('use emit()');
    expect(node.isRunning).toBe(false);
  });
});

describe('GwyhClientProxy', () => {
  it.runIf('setOnDispatchHook' in ClientProxy.prototype)(
    "calls the dispatch hook with each packet and sends its metadata, a record's headers before it",
    async () => {
      const { client, peer } = await createClient();
      client.setOnDispatchHook(packet => {
        packet.metadata = { trace: String(packet.pattern), tenant: 'hook' };
      });
      client.emit('a');
      client.emit('b', new GwyhRecord(1, { tenant: 'record' }));
      await settled();
      expect(peer.received().map(({ data, metadata }) => [data, metadata])).toEqual([
        [undefined, { trace: 'a', tenant: 'hook' }],
        [1, { trace: 'b', tenant: 'record' }],
      ]);
    },
  );

  it('reports its status', async () => {
    const { client, peer } = await createClient();
    const seen: string[] = [];
    client.status.subscribe(status => seen.push(status));
    await client.connect();
    peer.pass();
    await peer.until(peer.own.close());
    client.close();
    expect(seen).toEqual(['listening', 'ready', 'listening', 'closed']);
  });

  it.each([
    ['connect()', (client: GwyhClientProxy) => client.connect()],
    ['an emit()', (client: GwyhClientProxy) => lastValueFrom(client.emit('a'))],
  ])('reports its status again after close() and %s', async (_, reopen) => {
    const { client, peer } = await createClient();
    const seen: string[] = [];
    client.status.subscribe(status => seen.push(status));
    await client.connect();
    client.close();
    await reopen(client);
    peer.pass();
    expect(seen).toEqual(['listening', 'closed', 'listening', 'ready']);
  });

  it('is closed when its node is, and connects no more', async () => {
    const node = await startNode();
    const client = new GwyhClientProxy(node);
    let status: string | undefined;
    client.status.subscribe(now => (status = now));
    await client.connect();
    expect(status).toBe('listening');
    await node.close();
    await settled();
    expect(status).toBe('closed');
    await expect(client.connect()).rejects.toBeInstanceOf(GwyhClosedError);
  });

  it('passes on what happens to other nodes, until told to stop', async () => {
    const { client, peer } = await createClient();
    const seen = [];
    client.on('up', ({ id }) => seen.push(id));
    client.on('left', () => seen.push('left'))();
    await client.connect();
    peer.pass();
    await peer.until(peer.own.close());
    expect(seen).toEqual([peer.own.id]);
  });

  it('unwraps to the node and leaves it open when closed', async () => {
    const { client, node } = await createClient();
    await client.connect();
    client.close();
    expect(client.unwrap()).toBe(node);
    expect(node.isRunning).toBe(true);
  });
});
