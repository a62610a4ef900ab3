import dgram from 'node:dgram';
import { EventEmitter } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { bindSocket, describeSocket } from '../../../../lib/runtime/network/bind-socket.js';
import { bindDgram } from '../../../../lib/runtime/network/dgram-socket.js';
import { isOwnPort } from '../../../../lib/runtime/network/own-ports.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

// All sockets are mocks, so nothing here reaches a network.

const V4 = { address: '192.0.2.2', port: 7_001 };
const V6 = { address: '2001:db8::2', port: 7_001 };

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** `mocks` has the node's socket, and then those of its port checks. */
async function setUp(address = '192.0.2.1') {
  const mocks = [];
  vi.spyOn(dgram, 'createSocket').mockImplementation(({ type }) => {
    const mock = Object.assign(new EventEmitter(), {
      type,
      bind: (local, done) => ((mock.address = () => local), queueMicrotask(done)),
      unref: () => mock,
      close: vi.fn<() => unknown>(done => done?.()),
      getRecvBufferSize: () => 1,
      ...Object.fromEntries(
        ['send', 'connect', 'setRecvBufferSize', 'setSendBufferSize'].map(name => [name, vi.fn<() => void>()]),
      ),
    });
    return (mocks[mocks.length] = mock);
  });
  syncBuiltinESMExports();
  const [received, errors] = [[], []];
  const socket = await bindDgram({ address, port: 7_000 }, from => received.push(from));
  onTestFinished(() => socket.close());
  socket.onError((...args) => errors.push(args));
  return { mocks, mock: mocks[0], socket, received, errors };
}

describe('a plain socket', () => {
  it('on IPv6 maps the addresses of IPv4 peers, and ignores their port checks', async () => {
    const { mock, socket, received, errors } = await setUp('::');
    const mapped = { ...V4, address: `::ffff:${V4.address}` };
    for (const to of [V4, V6]) socket.send(to, Uint8Array.of(1));
    for (const length of [0, 1]) mock.emit('message', new Uint8Array(length), mapped);
    mock.send.mock.calls[0][3]({ code: 'EPERM', ...mapped });
    expect(mock.send.mock.calls.map(([, , address]) => address)).toEqual([mapped.address, V6.address]);
    expect([mock.type, socket.address.family, received, errors]).toEqual(['udp6', 'IPv6', [V4], [['EPERM', V4]]]);
  });

  it('on IPv4 reports an IPv6 peer as an error', async () => {
    const { mock, socket, errors } = await setUp();
    socket.send(V6, Uint8Array.of(1));
    await nextTurn();
    expect([mock.send.mock.calls, socket.sendErrors, errors]).toEqual([[], 1, [['EAFNOSUPPORT', V6]]]);
  });

  it('does nothing more once it is closed, and no longer counts its port as taken', async () => {
    const { mocks, mock, socket, errors } = await setUp();
    socket.send(V4, Uint8Array.of(1));
    expect([socket.queuedBytes, isOwnPort(socket.address)]).toEqual([1_200, true]);
    for (let i = 0; i < 2; i++) await socket.close();
    socket.send(V4, Uint8Array.of(1));
    socket.checkPort(V4);
    expect([socket.queuedBytes, isOwnPort(socket.address), mocks.length]).toEqual([0, false, 1]);
    mock.send.mock.calls[0][3]({ code: 'ECANCELED' });
    expect([mock.send.mock.calls.length, mock.close.mock.calls.length, errors]).toEqual([1, 1, []]);
  });

  it.skipIf(process.platform === 'win32').each([
    ['is refused', check => check.emit('error', { code: 'ECONNREFUSED' }), [['ECONNREFUSED', V4]]],
    ['fails otherwise', check => check.emit('error', { code: 'EPERM' }), []],
    ['outlives the socket', (_check, socket) => socket.close(), []],
  ])('closes the socket of a port check that %s', async (_, end, expected) => {
    const { mocks, socket, errors } = await setUp('::');
    for (const port of [0, V4.port]) socket.checkPort({ ...V4, port });
    await nextTurn();
    const [, check] = mocks;
    expect([mocks.length, check.address().address, check.connect.mock.calls]).toEqual([
      2,
      '0.0.0.0',
      [[V4.port, V4.address]],
    ]);
    await end(check, socket);
    expect(check.close).toHaveBeenCalledTimes(1);
    check.emit('connect');
    check.emit('error', {});
    await nextTurn();
    expect([errors, check.close.mock.calls.length, check.send.mock.calls]).toEqual([expected, 1, []]);
  });
});

it("a socket's errors are logged, except for a closed port, which the node is told of", async () => {
  const network = new VirtualNetwork();
  const socket = { onError: vi.fn<() => void>(), offload: { obstacle: 'refused' } };
  network.bind = async () => socket;
  const [lines, closed] = [[], []];
  const logger = { warn: (_code, line) => lines.push(line) };
  await bindSocket({ network, logger, bind: { host: '10.0.0.1', port: 1 } }, undefined, undefined, to =>
    closed.push(to),
  );
  for (const error of [['EOFFLOAD'], ['ECONNREFUSED', V4], ['ECONNREFUSED'], ['EPERM', V4]])
    socket.onError.mock.calls[0][0](...error);
  const expected = [
    'offload is now off: refused.',
    'UDP socket error (ECONNREFUSED). The',
    '192.0.2.2:7001 (EPERM). Check the firewall',
  ];
  expect([closed, lines]).toEqual([[V4], expected.map(each => expect.stringContaining(each))]);
});

it.each([
  [undefined, ''],
  [{ isActive: true }, ', offloaded socket'],
  [{ isActive: false }, ', plain socket'],
  [{ isActive: false, obstacle: 'why' }, ', plain socket (no offload: why)'],
])('a socket with the offload %j is logged as %j', (offload, text) => {
  expect(describeSocket({ offload })).toBe(text);
});
