import { AsyncLocalStorage } from 'node:async_hooks';
import { Socket } from 'node:dgram';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { udpNetwork } from '../../../../lib/runtime/network/udp-network.js';

const LOCAL = { address: '127.0.0.1', port: 0 };

describe.each([true, false])('with offload %s', offload => {
  const bind = (local, listener, retryMs = 0) => udpNetwork.bind(local, listener, retryMs, offload);

  it('a UDP socket has a copy of what it sent, unless that is queued', async () => {
    const texts: string[] = [];
    const listener = await bind(LOCAL, (_from, datagram) => texts.push(new TextDecoder().decode(datagram)));
    const sender = await bind(LOCAL, () => {});
    const datagram = new Uint8Array(3);
    for (const text of ['one', 'two', 'six']) {
      datagram.set(new TextEncoder().encode(text));
      sender.send(listener.address, datagram);
      expect([sender.releasesSent, sender.queuedBytes]).toEqual([true, 0]);
    }
    await vi.waitUntil(() => texts.length === 3);
    await Promise.all([listener.close(), sender.close()]);
    expect(texts).toEqual(['one', 'two', 'six']);
  });

  it('a datagram from port 0 gets no answer and does not crash the process', async () => {
    const socket = await bind(LOCAL, () => {});
    socket.send({ address: '127.0.0.1', port: 0 }, new Uint8Array(3));
    expect([socket.sendErrors, socket.releasesSent]).toEqual([1, true]);
    await socket.close();
  });

  it('a send error is reported after send() has returned, so that a logger may broadcast it', async () => {
    const socket = await bind(LOCAL, () => {});
    const errors = [];
    socket.onError(code => errors.push(code));
    socket.send({ address: '::1', port: socket.address.port }, new Uint8Array(1));
    socket.send(socket.address, new Uint8Array(70_000));
    expect(errors).toEqual([]);
    await vi.waitUntil(() => errors.length === 2);
    await socket.close();
    expect(errors).toEqual(['EAFNOSUPPORT', 'EMSGSIZE']);
  });

  it('a port in use is bound if it becomes free in time', async () => {
    const socket = await bind(LOCAL, () => {});
    await expect(bind(socket.address, () => {}, 30)).rejects.toMatchObject({ code: 'EADDRINUSE' });
    const next = bind(socket.address, () => {}, 60_000);
    await new Promise(resolve => setTimeout(resolve, 50));
    await socket.close();
    expect((await next).address).toEqual(socket.address);
    await (await next).close();
  });
});

it('a dgram socket reports its send queue while a send is pending', async () => {
  const queueSize = vi.spyOn(Socket.prototype, 'getSendQueueSize').mockReturnValue(3);
  const socket = await udpNetwork.bind(LOCAL, () => {});
  socket.send(socket.address, new Uint8Array(3));
  const pending = socket.queuedBytes;
  await new Promise(resolve => setImmediate(resolve));
  const completed = socket.queuedBytes;
  queueSize.mockRestore();
  await socket.close();
  expect([pending, completed]).toEqual([3, 0]);
});

it('a dgram socket counts pending sends as queued if the runtime does not report its queue', async () => {
  const { getSendQueueSize } = Socket.prototype;
  onTestFinished(() => void Object.assign(Socket.prototype, { getSendQueueSize }));
  delete Socket.prototype.getSendQueueSize;
  const socket = await udpNetwork.bind(LOCAL, () => {});
  onTestFinished(() => socket.close());
  socket.send(socket.address, new Uint8Array(3));
  expect(socket.queuedBytes).toBeGreaterThan(0);
  await vi.waitUntil(() => socket.queuedBytes === 0);
});

it('a dgram socket gets the largest buffers that a system accepts, if it refuses larger ones as macOS does', async () => {
  const limit = 3_728_270;
  const sizes = {};
  for (const method of ['setRecvBufferSize', 'setSendBufferSize']) {
    const spy = vi.spyOn(Socket.prototype, method).mockImplementation(bytes => {
      if (bytes > limit) throw new Error('ENOBUFS');
      sizes[method] = bytes;
    });
    onTestFinished(() => spy.mockRestore());
  }
  await (await udpNetwork.bind(LOCAL, () => {})).close();
  expect(Object.values(sizes).map(bytes => limit - bytes < 1_024)).toEqual([true, true]);
});

it('a dgram socket does not believe the buffer size that Deno reports', async () => {
  const spy = vi.spyOn(Socket.prototype, 'getRecvBufferSize').mockReturnValue(2 ** 30);
  process.versions.deno = '2.9.6';
  onTestFinished(() => {
    spy.mockRestore();
    delete process.versions.deno;
  });
  const socket = await udpNetwork.bind(LOCAL, () => {});
  await socket.close();
  expect(socket.receiveBufferBytes).toBeGreaterThan(0);
  expect(socket.receiveBufferBytes).toBeLessThan(2 ** 30);
});

it('a dgram socket that cannot be bound is closed', async () => {
  const socket = await udpNetwork.bind(LOCAL, () => {});
  for (let i = 0; i < 3; i++) {
    await expect(udpNetwork.bind(socket.address, () => {})).rejects.toMatchObject({ code: 'EADDRINUSE' });
  }
  // Only the first one is left.
  await vi.waitUntil(() => process.getActiveResourcesInfo().filter(name => name === 'UDPWrap').length === 1);
  await socket.close();
});

it.each([
  ['127.0.0.1', '127.0.0.1'],
  ['FD00::A1', 'fd00::a1'],
  ['fd00:0:0:0:0:0:00:00a1', 'fd00::a1'],
  ['::ffff:10.0.0.1', '10.0.0.1'],
  ['::FFFF:A00:1', '10.0.0.1'],
  ['FE80::0:1%eth0', 'fe80::1%eth0'],
  ['::', '::'],
])('the address %s resolves to %s, which is how a socket reports it', async (written, spelled) => {
  expect(await udpNetwork.resolve(written)).toEqual([spelled]);
});

describe('the context of a request that calls the network', () => {
  const request = new AsyncLocalStorage<string>();

  it.each<[string, (callback: () => void) => void]>([
    ['at the end of the turn', callback => udpNetwork.endOfTurn(callback)],
    ['after reactions', callback => udpNetwork.afterReactions!(callback)],
    ['by a timer', callback => udpNetwork.schedule(udpNetwork.now(), callback)],
  ])('does not leak into callbacks %s', async (_, call) => {
    const seen = await new Promise(resolve => {
      request.run('request', () => call(() => resolve(request.getStore())));
    });
    expect(seen).toBeUndefined();
  });

  it.each([true, false])(
    'is preserved, and does not leak into the listener of a socket (offload: %s)',
    async offload => {
      const seen: unknown[] = [];
      const socket = await request.run('request', async () => {
        const bound = await udpNetwork.bind(LOCAL, () => seen.push(request.getStore()), 0, offload);
        expect(request.getStore()).toBe('request');
        return bound;
      });
      socket.send(socket.address, new Uint8Array(1));
      await vi.waitUntil(() => seen.length === 1);
      await socket.close();
      expect(seen).toEqual([undefined]);
    },
  );
});

it('an error event of a plain socket is reported, and does not crash the process', async () => {
  const spy = vi.spyOn(Socket.prototype, 'bind');
  onTestFinished(() => spy.mockRestore());
  const socket = await udpNetwork.bind(LOCAL, () => {}, 0, false);
  onTestFinished(() => socket.close());
  const errors = [];
  socket.onError(code => errors.push(code));
  spy.mock.contexts.at(-1).emit('error', Object.assign(new Error('recvmsg'), { code: 'ENOBUFS' }));
  expect(errors).toEqual(['ENOBUFS']);
});

describe('the network of the system', () => {
  it('lets all promises react before it goes on, those that come of them included', async () => {
    const order: string[] = [];
    const chain = async () => {
      for (let i = 0; i < 20; i++) await undefined;
      order.push('reactions');
    };
    await new Promise<void>(resolve => {
      setImmediate(() => {
        void chain();
        setImmediate(() => {
          order.push('next turn');
          resolve();
        });
        udpNetwork.afterReactions!(() => order.push('after'));
      });
    });
    expect(order).toEqual(['reactions', 'after', 'next turn']);
  });
});
