import { constants } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import * as c from '../../../../lib/runtime/network/libc.js';
import { OffloadSocket } from '../../../../lib/runtime/network/offload-socket.js';
import { isOwnPort } from '../../../../lib/runtime/network/own-ports.js';
import { SocketAddresses } from '../../../../lib/runtime/network/socket-addresses.js';

// All system calls are mocks, so nothing here reaches a network.

const LOCAL = { address: '192.0.2.1', port: 7_000 };
const PEER = { address: '192.0.2.2', port: 7_001 };
const IPV6 = { 'fe80::1': 1, '::ffff:192.0.2.2': 2, '::': 0 };
const RUN = Uint8Array.of(1, 2, 3, 4, 5);

/** `answers` has the error codes of the next sends. `calls` records those that succeed. */
function createLibc() {
  let errno, bound;
  const fail = code => ((errno = constants.errno[code]), -1);
  const send = text => (libc.answers[0] ? fail(libc.answers.shift()) : (libc.answers.shift(), libc.calls.push(text)));
  const libc = {
    answers: [],
    calls: [],
    options: [],
    inbox: [],
    queued: { 0: [], [c.MSG_ERRQUEUE]: [] },
    fail,
    polling: { close: vi.fn<() => void>(), start: events => Object.assign(libc.polling, events) },
    errno: () => errno,
    socket: () => 3,
    close: vi.fn<() => void>(),
    bind: (_fd, address) => ((bound = address), 0),
    getsockname: (_fd, address) => (address.set(bound), 0),
    setsockopt: (_fd, level, name, [value]) => libc.options.push([level, name, value]),
    getsockopt: (_fd, _level, _name, size) => (size[0] = 123),
    sendto: (_fd, bytes) => send(bytes.length > 9 ? bytes.length : bytes.join('')),
    sendSegments: (_fd, bytes, size) => send(`${bytes.join('')} by ${size}`),
    recv: () => (libc.queued[0].length > 0 ? 0 : fail('EAGAIN')),
    receive: (_fd, flags) => (libc.inbox = libc.queued[flags].splice(0)).length,
    poll: (_fd, events, wake) => Object.assign(libc.polling, events, { wake }),
    inet_pton(family, text, target) {
      if (family === c.AF_INET6 ? !(text in IPV6) : text.includes(':')) return 0;
      target.set(family === c.AF_INET6 ? [IPV6[text]] : text.split('.').map(Number));
      return 1;
    },
    inet_ntop: (_family, [first]) => Object.keys(IPV6).find(text => IPV6[text] === first),
    if_nametoindex: name => (name === 'eth0' ? 2 : 9),
    if_indextoname: index => (index === 2 ? 'eth0' : null),
  };
  return libc;
}

function setUp(local = LOCAL, onDatagram = _socket => {}) {
  const libc = createLibc();
  const [errors, received] = [[], []];
  const socket = new OffloadSocket(
    libc,
    local,
    (from, datagram) => (received.push({ from, datagram }), onDatagram(socket)),
  );
  onTestFinished(() => socket.close());
  socket.onError((code, to) => errors.push(to ? `${code} ${to.port}` : code));
  function arrive(bytes, { queue = 0, flags = 0, control = 0 } = {}) {
    const address = new SocketAddresses(libc, false).encode(PEER);
    libc.queued[queue].push({ bytes, address, length: () => bytes.length, flags: () => flags, control: () => control });
  }
  const wake = (status = 0) => (libc.polling.wake(status), nextTurn());
  return { libc, socket, errors, received, arrive, wake };
}

const always = code => Array(4).fill(code);

describe.runIf(process.platform === 'linux')('an offloaded socket', () => {
  it.each([
    [LOCAL, 'IPv4', []],
    [
      { address: '::', port: 7_000 },
      'IPv6',
      [
        [...c.IPV6_RECVERR, 1],
        [...c.IPV6_MTU_DISCOVER, c.IP_PMTUDISC_DO],
      ],
    ],
  ])('at %j asks for large buffers, joined reads, ICMP errors and no fragments', (local, family, more) => {
    const { libc, socket } = setUp(local);
    const options = [
      [...c.SO_RCVBUF, 2 ** 22],
      [...c.SO_SNDBUF, 2 ** 22],
      [...c.UDP_GRO, 1],
      [...c.IP_RECVERR, 1],
      [...c.IP_MTU_DISCOVER, c.IP_PMTUDISC_DO],
    ];
    expect(libc.options.toSorted()).toEqual([...options, ...more].toSorted());
    expect([socket.address, socket.receiveBufferBytes]).toEqual([{ ...local, family }, 123]);
  });

  it.each([
    ['socket', 0],
    ['setsockopt', 1],
    ['bind', 1],
    ['getsockname', 1],
  ])('throws the error of %s(), and leaves nothing open', (call, closes) => {
    const libc = createLibc();
    libc[call] = () => libc.fail('EACCES');
    expect(() => new OffloadSocket(libc, LOCAL)).toThrow(`${call} EACCES`);
    expect(libc.close).toHaveBeenCalledTimes(closes);
  });

  it.each([
    [LOCAL.address, [true, false, true, false, true]],
    ['0.0.0.0', [true, true, true, false, true]],
    ['::', [true, true, true, true, true]],
  ])('at %s holds its port against the addresses that overlap, until it closes', async (address, expected) => {
    const { socket } = setUp({ ...LOCAL, address });
    const taken = port =>
      [LOCAL.address, PEER.address, '0.0.0.0', '::1', '::'].map(each => isOwnPort({ address: each, port }));
    expect(taken(LOCAL.port)).toEqual(expected);
    expect(taken(PEER.port)).not.toContain(true);
    await socket.close();
    expect(taken(LOCAL.port)).not.toContain(true);
  });

  it.each([
    ['sends a run in one call', [], ['12345 by 2'], []],
    ['repeats a send that an earlier ICMP error has failed', Array(3).fill('ECONNREFUSED'), ['12345 by 2'], []],
    ['takes a full interface queue for loss', ['ENOBUFS'], [], []],
    ['does not repeat what a firewall rejects', ['EPERM', 'EPERM'], ['34', '5'], ['EPERM 7001']],
    ['sends a run in pieces if its route fails', always('ENETUNREACH'), ['12', '34', '5'], []],
    ['gives up offload if only the run is refused', always('EIO'), ['12', '34', '5'], ['EOFFLOAD']],
    [
      'keeps offload if a piece is refused too',
      [...always('EINVAL'), ...always('EINVAL')],
      ['34', '5'],
      ['EINVAL 7001'],
    ],
  ])('%s', async (_, answers, calls, expected) => {
    const { libc, socket, errors } = setUp();
    libc.answers = [...answers];
    socket.send(PEER, RUN, 2);
    expect([libc.calls.splice(0), errors]).toEqual([calls, []]);
    await nextTurn();
    const isActive = !expected.includes('EOFFLOAD');
    expect([errors, socket.sendErrors, socket.offload.isActive]).toEqual([
      expected,
      isActive ? expected.length : 0,
      isActive,
    ]);
    socket.send(PEER, RUN, 3);
    expect(libc.calls).toEqual(isActive ? ['12345 by 3'] : ['123', '45']);
  });

  it.each([
    { length: 1_200, isFragmented: true },
    { length: 1_201, isFragmented: false },
    { length: 9_000, address: '127.0.0.1', isFragmented: true },
  ])(
    'lets a datagram be fragmented only in a size that is never probed: %j',
    ({ length, address = PEER.address, isFragmented }) => {
      const { libc, socket } = setUp();
      Object.assign(libc, { answers: always('EMSGSIZE'), options: [] });
      socket.send({ ...PEER, address }, new Uint8Array(length));
      const modes = libc.options.map(([, , mode]) => mode);
      expect([libc.calls, modes]).toEqual(isFragmented ? [[length], [c.IP_PMTUDISC_WANT, c.IP_PMTUDISC_DO]] : [[], []]);
      expect(socket.sendErrors).toBe(0);
    },
  );

  it.each([
    ['to port 0', { ...PEER, port: 0 }, [], []],
    ['to another family', { ...PEER, address: 'fe80::1' }, [], ['EAFNOSUPPORT 7001']],
    ['that also fails in fragments', PEER, [...always('EMSGSIZE'), 'EPERM'], ['EPERM 7001']],
  ])('counts a datagram %s as an error', async (_, to, answers, expected) => {
    const { libc, socket, errors } = setUp();
    libc.answers = answers;
    socket.send(to, RUN);
    await nextTurn();
    expect([libc.calls, socket.sendErrors, errors]).toEqual([[], 1, expected]);
  });

  it.each([
    ['a datagram', 5, ['EAGAIN'], ['12345']],
    ['a run', 2, ['EAGAIN'], ['12345 by 2']],
    ['the rest of a run', 2, ['EPERM', '', 'EAGAIN'], ['12', '34', '5']],
    ['fragments', 5, [...always('EMSGSIZE'), 'EAGAIN'], ['12345']],
  ])('keeps %s in order until the send buffer has room', async (_, size, answers, calls) => {
    const { libc, socket, wake } = setUp();
    libc.answers = [...answers, 'EAGAIN'];
    socket.send(PEER, RUN, size);
    socket.send(PEER, Uint8Array.of(6));
    await wake();
    expect([socket.queuedBytes, libc.polling.writable]).toEqual([6, true]);
    await wake();
    expect([libc.calls, socket.queuedBytes, libc.polling.writable, socket.sendErrors]).toEqual([
      [...calls, '6'],
      0,
      false,
      0,
    ]);
  });

  it('splits joined reads into their datagrams, which keep their bytes and little other memory', async () => {
    const { socket, received, arrive, wake } = setUp();
    const large = new Uint8Array(60_500).map((_, i) => i / 1_000);
    arrive(RUN, { control: 2 });
    arrive(RUN, { flags: c.MSG_TRUNC });
    arrive(RUN);
    arrive(large, { control: 1_000 });
    const reading = wake();
    expect([socket.input.isReadDue, socket.input.peek(), received.length]).toEqual([true, true, 0]);
    await reading;
    expect([socket.input.isReadDue, socket.input.peek(), received[0].from]).toEqual([false, false, PEER]);
    const datagrams = received.map(({ datagram }) => datagram);
    expect(datagrams.slice(0, 4).map(each => each.join(''))).toEqual(['12', '34', '5', '12345']);
    expect([datagrams.length, Buffer.concat(datagrams.slice(4)).equals(large)]).toEqual([65, true]);
    expect(datagrams[3].buffer === datagrams[0].buffer && datagrams[4].buffer.byteLength < large.length).toBe(true);
  });

  it('reports only closed ports from its error queue, and polls again', async () => {
    const { libc, errors, arrive, wake } = setUp();
    for (const code of ['EHOSTUNREACH', 'ECONNREFUSED', 'none'])
      arrive(RUN, { queue: c.MSG_ERRQUEUE, control: constants.errno[code] });
    await wake();
    expect(errors).toEqual([]);
    libc.polling.readable = false;
    await wake(-1);
    expect([errors, libc.polling.readable]).toEqual([['ECONNREFUSED 7001'], true]);
  });

  it('does nothing more once a listener has closed it', async () => {
    const { libc, socket, errors, received, arrive, wake } = setUp(LOCAL, own => own.close());
    libc.answers = ['EPERM', 'EAGAIN', 'EAGAIN'];
    for (let i = 0; i < 2; i++) {
      socket.send(PEER, RUN);
      arrive(RUN, { control: 2 });
    }
    socket.input.read();
    socket.send(PEER, RUN);
    arrive(RUN);
    libc.polling.readable = false;
    await Promise.all([socket.close(), wake(-1)]);
    expect([received.length, errors, libc.calls, socket.queuedBytes, socket.input.peek()]).toEqual([
      1,
      [],
      [],
      0,
      false,
    ]);
    expect([libc.close.mock.calls, libc.polling.close.mock.calls, libc.polling.readable]).toEqual([[[3]], [[]], false]);
  });
});

it.each([
  [false, [PEER.address, PEER.address, LOCAL.address], undefined],
  [true, [PEER.address, 'fe80::1', 'fe80::1%eth0'], undefined],
  [true, ['fe80::1%gone'], ['fe80::1%9']],
])('addresses are read as they were written (IPv6: %s): %j', (isIpv6, written, read = written) => {
  const addresses = new SocketAddresses(createLibc(), isIpv6);
  const decoded = written.map(address => addresses.decode(addresses.encode({ address, port: 0x1234 })));
  expect(decoded).toEqual(read.map(address => ({ address, port: 0x1234 })));
});
