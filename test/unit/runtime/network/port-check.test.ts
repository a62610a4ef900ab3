import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { isPortClosed } from '../../../../lib/runtime/network/port-check.js';
import { udpNetwork } from '../../../../lib/runtime/network/udp-network.js';

async function bind(address, offload = false, listener = () => {}) {
  const socket = await udpNetwork.bind({ address, port: 0 }, listener, 0, offload);
  onTestFinished(() => socket.close());
  return socket;
}

const check = (own, to, signal = new AbortController().signal) => isPortClosed(own, to, signal);

/** Takes the code path of Windows. The system calls remain those of this machine. */
function pretendWindows() {
  const platform = Object.getOwnPropertyDescriptor(process, 'platform');
  Object.defineProperty(process, 'platform', { value: 'win32' });
  onTestFinished(() => void Object.defineProperty(process, 'platform', platform));
}

describe.each([
  ['a datagram', () => {}],
  ['binding, as on Windows,', pretendWindows],
])('a check by %s', (_, prepare) => {
  it.each([
    ['127.0.0.1', '127.0.0.1'],
    ['0.0.0.0', '127.0.0.1'],
    ['::', '127.0.0.1'],
    ['::1', '::1'],
  ])('from %s tells a closed port at %s from an open one', async (own, address) => {
    const [open, closed] = [await bind(address), await bind(address)];
    await closed.close();
    prepare();
    const signal = AbortSignal.timeout(100);
    expect(await Promise.all([check(own, open.address, signal), check(own, closed.address)])).toEqual([false, true]);
    await (await udpNetwork.bind(closed.address, () => {})).close();
  });

  it('reports nothing once it is aborted', async () => {
    const closed = await bind('127.0.0.1');
    await closed.close();
    prepare();
    expect(await check('127.0.0.1', closed.address, AbortSignal.abort())).toBe(false);
  });
});

// Windows sends no datagram, so the node's own address does not matter there.
it.skipIf(process.platform === 'win32')('a check that cannot send its datagram reports nothing', async () => {
  const closed = await bind('127.0.0.1');
  await closed.close();
  expect(await check('::1', closed.address)).toBe(false);
});

it('a check of an open port ends under fake timers', async () => {
  const open = await bind('127.0.0.1');
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  expect(await check('127.0.0.1', open.address)).toBe(false);
});

it.each([true, false])(
  'a plain socket reports a closed port, and one with offload %s ignores its check',
  async offload => {
    const received = [];
    const errors = [];
    const open = await bind('127.0.0.1', offload, (_from, datagram) => received.push(datagram.length));
    const [socket, closed] = [await bind('127.0.0.1'), await bind('127.0.0.1')];
    await closed.close();
    socket.onError((code, to) => errors.push([code, to.port]));
    socket.checkPort(open.address);
    socket.checkPort(closed.address);
    await vi.waitUntil(() => errors.length > 0);
    socket.send(open.address, new Uint8Array(3));
    await vi.waitUntil(() => received.length > 0);
    expect([errors, received, socket.sendErrors]).toEqual([[['ECONNREFUSED', closed.address.port]], [3], 0]);
  },
);
