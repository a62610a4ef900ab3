import { endianness } from 'node:os';
import { isMainThread } from 'node:worker_threads';
import { type Libc, openLibc } from './libc.js';
import { OffloadSocket } from './offload-socket.js';
import { setImmediate, setTimeout } from './system-timers.js';

/** The self-test waits for this many timers rather than for a time, so that a blocked event loop cannot fail it. */
const TEST_WAITS = 20;
const TEST_WAIT_MS = 10;

let support: Promise<Libc | string> | undefined;

/** Resolves with the system calls if `OffloadSocket` works here, otherwise with the reason. Tests once. */
export function offloadSupport(): Promise<Libc | string> {
  return (support ??= detect());
}

async function detect(): Promise<Libc | string> {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch) || endianness() !== 'LE') {
    return 'it needs Linux on x64 or arm64';
  }
  // Their emulation of libuv cannot poll a foreign socket.
  if ('bun' in process.versions || 'deno' in process.versions) return 'it needs Node.js';
  // koffi aborts the whole process if a thread is terminated while it calls back.
  if (!isMainThread) return 'it is unsafe in a worker thread';
  // Node.js cannot guard a foreign socket.
  if (process.permission?.has('net') === false) return 'it needs --allow-net';
  let libc: Libc;
  try {
    libc = await openLibc();
  } catch {
    return 'the optional package "koffi" cannot be loaded';
  }
  try {
    return (await passesRun(libc)) ? libc : 'the kernel did not pass a test';
  } catch (error) {
    return `the kernel refused it with ${(error as { code?: string }).code ?? String(error)}`;
  }
}

/** Whether a run that a socket sends to itself arrives as its datagrams. */
async function passesRun(libc: Libc): Promise<boolean> {
  const received: string[] = [];
  const socket = new OffloadSocket(libc, { address: '127.0.0.1', port: 0 }, (from, datagram) => {
    if (from.port === socket.address.port) received.push(datagram.join());
  });
  try {
    socket.send(socket.address, Buffer.of(0, 1, 2, 3, 4), 2);
    for (let i = 0; i < TEST_WAITS && received.length < 3; i++) {
      await new Promise(resolve => (i < 2 ? setImmediate(resolve) : setTimeout(resolve, TEST_WAIT_MS)));
    }
    return socket.offload.isActive && received.join(' ') === '0,1 2,3 4';
  } finally {
    await socket.close();
  }
}
