import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { OffloadSocket } from '../../../lib/runtime/network/offload-socket.js';
import { udpNetwork } from '../../../lib/runtime/network/udp-network.js';
import { failingLibc, HAS_OFFLOAD } from '../../support/nodes/offload.js';

const LOCAL = { address: '127.0.0.1', port: 0 };

async function listen(offload, address = LOCAL.address) {
  const received = [];
  const onDatagram = (from, datagram) => received.push({ from, bytes: Buffer.from(datagram), datagram });
  const socket = await udpNetwork.bind({ address, port: 0 }, onDatagram, 0, offload);
  onTestFinished(() => socket.close());
  const joined = async count => {
    await vi.waitUntil(() => received.length >= count, 10_000);
    return Buffer.concat(received.map(({ bytes }) => bytes));
  };
  return { socket, received, joined };
}

async function failingSocket(fail) {
  const socket = new OffloadSocket(await failingLibc(fail), LOCAL, () => {});
  const errors = [];
  socket.onError(code => errors.push(code));
  onTestFinished(() => socket.close());
  return { socket, errors };
}

const numbered = length => Buffer.alloc(length).map((_, i) => i % 251);

/** Runs a module that has `bind(listener, port)`, and returns its output. */
async function runProgram(code) {
  const network = new URL('../../../dist/unbundled/lib/runtime/network/udp-network.js', import.meta.url).href;
  const bind = `async (listener, port = 0) =>
    (await import('${network}')).udpNetwork.bind({ address: '127.0.0.1', port }, listener, 0, true)`;
  const program = `const bind = ${bind};\n${code}`;
  const run = promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { timeout: 60_000 });
  return (await run).stdout.trim();
}

describe.runIf(HAS_OFFLOAD)('the offloaded socket', () => {
  it.each([
    ['127.0.0.1', '127.0.0.1', '127.0.0.1', true],
    ['127.0.0.1', '127.0.0.1', '127.0.0.1', false],
    ['::1', '::1', '::1', true],
    ['::', '127.0.0.1', '127.0.0.1', true],
    ['127.0.0.1', '::', '127.0.0.1', true],
  ])('sends a run from %s to %s (at %s, offloaded: %s) as its datagrams', async (from, to, address, offload) => {
    const [sender, { socket, received, joined }] = [await listen(true, from), await listen(offload, to)];
    const run = numbered(50 * 1_200 + 7);
    sender.socket.send({ address, port: socket.address.port }, run, 1_200);
    expect((await joined(51)).equals(run)).toBe(true);
    expect(received.map(({ bytes }) => bytes.length)).toEqual([...Array(50).fill(1_200), 7]);
    expect(received.at(-1).from).toMatchObject({ address, port: sender.socket.address.port });
    expect([sender.socket.offload, socket.offload.isActive]).toEqual([{ isActive: true }, offload]);
  });

  it('hands out datagrams that later reads leave intact, and that keep at most 16 KiB alive', async () => {
    const { socket, received, joined } = await listen(true);
    socket.send(socket.address, numbered(60_000), 1_000);
    await joined(60);
    socket.send(socket.address, Buffer.alloc(60_000), 1_000);
    await joined(120);
    for (const { bytes, datagram } of received) {
      expect([bytes.equals(datagram), datagram.buffer.byteLength <= 16_384]).toEqual([true, true]);
    }
  });

  it('hands out a lone datagram that keeps at most 2 KiB alive, also after a run', async () => {
    const { socket, received, joined } = await listen(true);
    socket.send(socket.address, numbered(20_000), 1_000);
    socket.send(socket.address, numbered(100));
    await joined(21);
    expect(received[20].datagram.buffer.byteLength).toBe(2_048);
  });

  it.each([1, 16_385, 65_507])('skips an empty datagram, and receives one of %d bytes', async length => {
    const [sender, { socket, joined }] = [await listen(false), await listen(true)];
    sender.socket.send(socket.address, numbered(0));
    sender.socket.send(socket.address, numbered(length));
    expect((await joined(1)).equals(numbered(length))).toBe(true);
  });

  it.each(['EIO', 'EINVAL'])('sends a run that is refused with %s again, and turns offload off', async code => {
    const receiver = await listen(true);
    let runs = 0;
    const { socket, errors } = await failingSocket(call => call === 'sendSegments' && ++runs > 1 && code);
    const bytes = numbered(9_000);
    for (let at = 0; at < 9_000; at += 3_000) socket.send(receiver.socket.address, bytes.subarray(at, at + 3_000), 500);
    expect((await receiver.joined(18)).equals(bytes)).toBe(true);
    expect([socket.offload.isActive, socket.sendErrors, errors]).toEqual([false, 0, ['EOFFLOAD']]);
  });

  it('stays on if the datagrams of a refused run fail alone too', async () => {
    const { socket, errors } = await failingSocket(() => 'EINVAL');
    socket.send({ address: '127.0.0.1', port: socket.address.port }, numbered(1_000), 500);
    await vi.waitUntil(() => errors.length > 0);
    expect([socket.offload.isActive, errors]).toEqual([true, ['EINVAL', 'EINVAL']]);
  });

  it.each(['EAGAIN', 'EINTR'])('keeps the order and sends nothing twice after %s', async code => {
    const receiver = await listen(true);
    let calls = 0;
    // The first run passes, the second waits, and the third is interrupted while it is sent singly.
    const failures = { 2: code, 4: 'EIO', 5: 'EIO', 6: 'EIO', 7: 'EIO', 10: code };
    const { socket } = await failingSocket(() => failures[++calls]);
    const bytes = numbered(12_000);
    for (let at = 0; at < 12_000; at += 3_000)
      socket.send(receiver.socket.address, bytes.subarray(at, at + 3_000), 500);
    expect(socket.queuedBytes).toBe(code === 'EAGAIN' ? 9_000 : 0);
    expect((await receiver.joined(24)).equals(bytes)).toBe(true);
    expect([socket.queuedBytes, socket.sendErrors]).toEqual([0, 0]);
  });

  it.each(['127.0.0.1', '::1'])('reports a closed port at %s, and loses nothing for other peers', async address => {
    const [{ socket }, receiver, gone] = [await listen(true, '::'), await listen(true), await listen(true, address)];
    await gone.socket.close();
    const closed = { address, port: gone.socket.address.port };
    const errors = [];
    socket.onError((...error) => errors.push(error));
    for (let i = 0; i < 40; i++) {
      socket.send(closed, numbered(10));
      socket.send(receiver.socket.address, numbered(20), 10);
    }
    await receiver.joined(80);
    await vi.waitUntil(() => errors.length === 40);
    expect(errors).toEqual(Array(40).fill(['ECONNREFUSED', closed]));
    expect([socket.sendErrors, socket.offload.isActive]).toEqual([0, true]);
  });

  it('peeks at a datagram without consuming it', async () => {
    const { socket, received } = await listen(true);
    expect(socket.input.peek()).toBe(false);
    socket.send(socket.address, numbered(1));
    expect(socket.input.peek()).toBe(true);
    socket.input.read();
    expect([received.length, socket.input.peek()]).toEqual([1, false]);
  });

  it('peeks at a datagram behind an ICMP error', async () => {
    const [{ socket }, { socket: closed }] = [await listen(true), await listen(true)];
    await closed.close();
    socket.send(socket.address, numbered(1));
    socket.send(closed.address, numbered(1));
    expect(socket.input.peek()).toBe(true);
  });

  it("reports a firewall's EPERM, not the ICMP error that follows it", async () => {
    let calls = 0;
    const { socket, errors } = await failingSocket(() => (calls++ % 2 === 0 ? 'EPERM' : 'ECONNREFUSED'));
    for (let i = 0; i < 2; i++) socket.send(socket.address, numbered(1));
    await vi.waitUntil(() => errors.length === 2);
    expect(errors).toEqual(['EPERM', 'EPERM']);
  });

  it.each([
    [false, 'it needs --allow-net'],
    [true, 'undefined'],
  ])('follows the permission model with network access %s', async (isAllowed, obstacle) => {
    const output = await runProgram(`
      process.permission = { has: scope => scope !== 'net' || ${isAllowed} };
      const socket = await bind(() => {});
      console.log(socket.offload.obstacle);
      await socket.close();`);
    expect(output).toBe(obstacle);
  });

  it('creates no async resource that Jest would report as an open handle', async () => {
    const output = await runProgram(`
      const resources = [];
      const init = (id, type, trigger, resource) => type === 'gwyh' && resources.push(resource);
      (await import('node:async_hooks')).createHook({ init }).enable();
      await (await bind(() => {})).close();
      console.log([...new Set(resources.map(resource => resource.hasRef?.()))]);`);
    expect(output).toBe('[ false ]');
  });

  it('refuses an IPv6 destination on an IPv4 socket', async () => {
    const { socket, errors } = await failingSocket(() => undefined);
    socket.send({ address: '::1', port: socket.address.port }, numbered(1));
    await vi.waitUntil(() => errors.length > 0);
    expect(errors).toEqual(['EAFNOSUPPORT']);
  });

  it('leaks no descriptor when it closes, or fails to bind', async () => {
    const { socket } = await listen(true);
    const before = readdirSync('/proc/self/fd').length;
    for (let i = 0; i < 50; i++) {
      await (await udpNetwork.bind(LOCAL, () => {}, 0, true)).close();
      await expect(udpNetwork.bind(socket.address, () => {}, 0, true)).rejects.toMatchObject({ code: 'EADDRINUSE' });
    }
    expect(readdirSync('/proc/self/fd').length).toBeLessThanOrEqual(before);
  });

  it('runs the promise callbacks of its listener in an idle process, which exits once it is closed', async () => {
    const output = await runProgram(`
      const socket = await bind(() => Promise.resolve().then(() => socket.close()).then(() => console.log('closed')));
      socket.send(socket.address, new Uint8Array(1));`);
    expect(output).toBe('closed');
  });

  it("reports its listener's exception as uncaught, and goes on", async () => {
    const output = await runProgram(`
      const socket = await bind((_, [n]) => { throw new Error('datagram ' + n) });
      process.on('uncaughtException', ({ message }) => {
        console.log(message);
        message.endsWith('1') ? socket.send(socket.address, Uint8Array.of(2)) : socket.close();
      });
      socket.send(socket.address, Uint8Array.of(1));`);
    expect(output).toBe('datagram 1\ndatagram 2');
  });

  it('lets its listener end the process', async () => {
    const output = await runProgram(`
      process.on('exit', code => console.log('exit', code));
      const socket = await bind(() => process.exit(0));
      socket.send(socket.address, new Uint8Array(1));`);
    expect(output).toBe('exit 0');
  });

  it('gives way to dgram in a worker thread, which can then be terminated under load', async () => {
    const output = await runProgram(`
      const { Worker } = await import('node:worker_threads');
      const { once } = await import('node:events');
      const own = await bind(() => {});
      for (let i = 0, port = 0; i < 3; i++) {
        const worker = new Worker(\`
          const { parentPort } = await import('node:worker_threads');
          const socket = await (\${bind})(() => {
            parentPort.postMessage([socket.address.port, socket.offload.obstacle]);
            socket.send(socket.address, new Uint8Array(1));
          }, \${port});
          socket.send(socket.address, new Uint8Array(1));\`, { eval: true });
        const [message] = await once(worker, 'message');
        await worker.terminate();
        port = message[0];
        console.log(message[1]);
      }
      await own.close();`);
    expect(output.split('\n')).toEqual(Array(3).fill('it is unsafe in a worker thread'));
  });
});

it('a socket without offload says so', async () => {
  expect((await listen(false)).socket.offload).toEqual({ isActive: false });
});
