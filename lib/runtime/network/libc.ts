import { runInThisContext } from 'node:vm';
import type Koffi from 'koffi';
import ownFile from './own-file.cjs';

/** Values of Linux on x64 and arm64. */
export const AF_INET = 2;
export const AF_INET6 = 10;
export const SOCK_DGRAM = 2;
export const SOCK_NONBLOCK = 0x800;
export const SOCK_CLOEXEC = 0x8_0000;
export const MSG_PEEK = 0x2;
export const MSG_TRUNC = 0x20;
export const MSG_ERRQUEUE = 0x2000;
export const EAGAIN = 11;
export const IP_PMTUDISC_WANT = 1;
export const IP_PMTUDISC_DO = 2;

/** A socket option or a control message. */
export type Option = readonly [level: number, name: number];
export const SO_SNDBUF: Option = [1, 7];
export const SO_RCVBUF: Option = [1, 8];
export const IP_MTU_DISCOVER: Option = [0, 10];
export const IP_RECVERR: Option = [0, 11];
export const IPV6_MTU_DISCOVER: Option = [41, 23];
export const IPV6_RECVERR: Option = [41, 25];
export const UDP_SEGMENT: Option = [17, 103];
export const UDP_GRO: Option = [17, 104];

/** The size of `sockaddr_in6`, the larger of the two address types. */
export const ADDRESS_BYTES = 28;

/** Room for one control message. The largest is a `sock_extended_err` with an address. */
const CONTROL_BYTES = 64;

/** The largest UDP payload, and the most that the kernel joins. */
const MESSAGE_BYTES = 65_536;

/** Reads per turn of the event loop, as many as `dgram` does. */
const READS_AT_ONCE = 32;

/** The functions return -1 on failure, and `errno()` then has the reason. */
export interface Libc {
  socket(domain: number, type: number, protocol: number): number;
  close(fd: number): number;
  bind(fd: number, address: Uint8Array, length: number): number;
  getsockname(fd: number, address: Uint8Array, length: Int32Array): number;
  setsockopt(fd: number, level: number, name: number, value: Int32Array, length: number): number;
  getsockopt(fd: number, level: number, name: number, value: Int32Array, length: Int32Array): number;
  sendto(fd: number, bytes: Uint8Array, length: number, flags: number, to: Uint8Array, toLength: number): number;
  recv(fd: number, bytes: null, length: 0, flags: number): number;
  /** `sendmsg()` with `UDP_SEGMENT`. The size is set per call, because on the socket it would outlast a fallback. */
  sendSegments(fd: number, bytes: Uint8Array, segmentBytes: number, to: Uint8Array): number;
  /** `recvmmsg()`. Returns how many messages of `inbox` it has filled. They are valid until the next call. */
  receive(fd: number, flags: number): number;
  /** Shared by the sockets of a process, because each read is copied out at once. */
  readonly inbox: readonly ReceivedMessage[];
  /** Returns 1 on success. */
  inet_pton(family: number, text: string, address: Uint8Array): number;
  inet_ntop(family: number, address: Uint8Array, text: Uint8Array, length: number): string;
  /** Returns 0 for an unknown name. */
  if_nametoindex(name: string): number;
  if_indextoname(index: number, name: Uint8Array): string | null;
  errno(): number;
  /** Calls back outside a callback scope of Node.js. A negative status means that polling has stopped. */
  poll(fd: number, events: PollEvents, callback: (status: number) => void): Poll;
}

interface PollEvents {
  readonly readable: boolean;
  readonly writable: boolean;
}

export interface Poll {
  start(events: PollEvents, callback: (status: number) => void): void;
  close(): void;
}

export interface ReceivedMessage {
  readonly bytes: Uint8Array;
  readonly address: Uint8Array;
  length(): number;
  flags(): number;
  /** The integer that the control message of this type begins with; 0 if there is none. */
  control(type: Option): number;
  reset(): void;
}

/** Imports a package out of sight of bundlers, which would fail on its binary. A bundle finds it in `node_modules`. */
function importUnbundled(name: string): Promise<unknown> {
  return import(/* webpackIgnore: true */ /* @vite-ignore */ name);
}

/** The main context loads koffi. In the context of a Jest test file, it would keep each such context alive. */
async function loadKoffi(): Promise<typeof Koffi> {
  const main = runInThisContext('globalThis') as typeof globalThis;
  if (main === globalThis) return ((await importUnbundled('koffi')) as { default: typeof Koffi }).default;
  return main.process.getBuiltinModule('node:module').createRequire(ownFile())('koffi') as typeof Koffi;
}

/** Declares the foreign types and functions. Rejects if koffi cannot be loaded. */
export async function openLibc(): Promise<Libc> {
  const koffi = await loadKoffi();
  // Anonymous, because Jest loads this module repeatedly and a type name can be declared once.
  const iovec = koffi.struct({ base: 'void *', length: 'size_t' });
  const msghdr = koffi.struct({
    name: 'void *',
    nameLength: 'uint32_t',
    iov: 'void *',
    iovLength: 'size_t',
    control: 'void *',
    controlLength: 'size_t',
    flags: 'int',
  });
  const mmsghdr = koffi.struct({ header: msghdr, length: 'uint32_t' });
  const cmsghdr = koffi.struct({ length: 'size_t', level: 'int', type: 'int' });

  const library = koffi.load(null);
  const sendmsg = library.func('intptr_t sendmsg(int, void *, int)');
  const recvmmsg = library.func('int recvmmsg(int, void *, unsigned int, int, void *)');
  const dataAt = koffi.sizeof(cmsghdr);
  /** The index of a member in an `Int32Array` over its struct. On little-endian systems, that is its low half. */
  const wordOf = (type: typeof msghdr, member: string): number => koffi.offsetof(type, member) / 4;
  const [nameLength, controlLength, flags] = ['nameLength', 'controlLength', 'flags'].map(name =>
    wordOf(msghdr, name),
  ) as [number, number, number];
  const [length, level, type] = [wordOf(mmsghdr, 'length'), wordOf(cmsghdr, 'level'), wordOf(cmsghdr, 'type')];

  /** Fills a `msghdr`. Its parts are `ArrayBuffer`s of their own, which never move, and must be kept alive. */
  function describe(header: Uint8Array, bytes: Uint8Array) {
    const [address, iov, control] = [allocate(ADDRESS_BYTES), allocate(koffi.sizeof(iovec)), allocate(CONTROL_BYTES)];
    koffi.encode(iov, iovec, { base: koffi.address(bytes), length: bytes.length });
    koffi.encode(header, msghdr, {
      name: koffi.address(address),
      nameLength: ADDRESS_BYTES,
      iov: koffi.address(iov),
      iovLength: 1,
      control: koffi.address(control),
      controlLength: CONTROL_BYTES,
      flags: 0,
    });
    return { header, words: wordsOf(header), address, iov, control };
  }

  function createMessage(header: Uint8Array): ReceivedMessage {
    const bytes = allocate(MESSAGE_BYTES);
    const parts = describe(header, bytes);
    const control = wordsOf(parts.control);
    return {
      bytes,
      address: parts.address,
      length: () => parts.words[length]!,
      flags: () => parts.words[flags]!,
      control: option =>
        parts.words[controlLength]! > dataAt && control[level] === option[0] && control[type] === option[1]
          ? control[dataAt / 4]!
          : 0,
      reset() {
        parts.words[nameLength] = ADDRESS_BYTES;
        parts.words[controlLength] = CONTROL_BYTES;
      },
    };
  }

  const stride = koffi.sizeof(mmsghdr);
  const headers = allocate(READS_AT_ONCE * stride);
  const headerAt = (i: number): Uint8Array => headers.subarray(i * stride, (i + 1) * stride);
  const inbox = Array.from({ length: READS_AT_ONCE }, (_, i) => createMessage(headerAt(i)));
  let filled = 0;

  const outgoing = describe(allocate(koffi.sizeof(msghdr)), allocate(1));
  const outgoingIov = new DataView(outgoing.iov.buffer);
  const [baseAt, lengthAt] = [koffi.offsetof(iovec, 'base'), koffi.offsetof(iovec, 'length')];
  const segmentSize = new Uint16Array(outgoing.control.buffer, dataAt, 1);
  koffi.encode(outgoing.control, cmsghdr, { length: dataAt + 2, level: UDP_SEGMENT[0], type: UDP_SEGMENT[1] });
  outgoing.words[controlLength] = dataAt + 8;

  return {
    socket: library.func('int socket(int, int, int)'),
    close: library.func('int close(int)'),
    bind: library.func('int bind(int, void *, uint32_t)'),
    getsockname: library.func('int getsockname(int, void *, void *)'),
    setsockopt: library.func('int setsockopt(int, int, int, void *, uint32_t)'),
    getsockopt: library.func('int getsockopt(int, int, int, void *, void *)'),
    sendto: library.func('intptr_t sendto(int, void *, size_t, int, void *, uint32_t)'),
    recv: library.func('intptr_t recv(int, void *, size_t, int)'),
    inet_pton: library.func('int inet_pton(int, const char *, void *)'),
    inet_ntop: library.func('const char *inet_ntop(int, void *, void *, uint32_t)'),
    if_nametoindex: library.func('unsigned int if_nametoindex(const char *)'),
    if_indextoname: library.func('const char *if_indextoname(unsigned int, void *)'),
    errno: koffi.errno,
    // koffi's declarations omit the status argument.
    poll: koffi.node.poll as unknown as Libc['poll'],
    sendSegments(fd, bytes, segmentBytes, to) {
      outgoing.address.set(to);
      outgoing.words[nameLength] = to.length;
      outgoingIov.setBigUint64(baseAt, koffi.address(bytes), true);
      outgoingIov.setUint32(lengthAt, bytes.length, true);
      segmentSize[0] = segmentBytes;
      return sendmsg(fd, outgoing.header, 0) as number;
    },
    inbox,
    receive(fd, receiveFlags) {
      for (let i = 0; i < filled; i++) inbox[i]!.reset();
      return (filled = recvmmsg(fd, headers, READS_AT_ONCE, receiveFlags, null) as number);
    },
  };
}

function allocate(bytes: number): Uint8Array {
  return new Uint8Array(new ArrayBuffer(bytes));
}

function wordsOf(bytes: Uint8Array): Int32Array {
  return new Int32Array(bytes.buffer, bytes.byteOffset, bytes.length / 4);
}
