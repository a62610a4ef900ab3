import { getSystemErrorName } from 'node:util';
import {
  type Endpoint,
  Fifo,
  isLoopback,
  LOOPBACK_DATAGRAM_BYTES,
  NETWORK_DATAGRAM_BYTES,
} from '../../engine/index.js';
import {
  type DatagramListener,
  type DatagramSocket,
  OFFLOAD_REFUSED,
  type OffloadState,
  SOCKET_BUFFER_BYTES,
  type SocketErrorListener,
} from './datagram-network.js';
import * as c from './libc.js';
import { ownContext } from './own-context.js';
import { SocketAddresses } from './socket-addresses.js';
import { nextTick, setImmediate } from './system-timers.js';
import { ownEndpoints } from './own-ports.js';

/**
 * Received datagrams share allocations, and each keeps its whole slab alive. So only small reads share one, and a run is
 * cut into slabs no larger than a datagram on loopback.
 */
const MIN_SLAB_BYTES = 2_048;
const MAX_SLAB_BYTES = LOOPBACK_DATAGRAM_BYTES;

/** An ICMP error fails the next send, whatever its destination. An error that repeats this often is the send's own. */
const SEND_ATTEMPTS = 4;

/** Errors with which a kernel or driver refuses `UDP_SEGMENT`. */
const REFUSALS = new Set(['EIO', 'EINVAL', 'ENOPROTOOPT', 'EOPNOTSUPP', 'ENOTSUP']);

const READABLE = { readable: true, writable: false };
const WRITABLE_TOO = { readable: true, writable: true };

interface Run {
  readonly to: Endpoint;
  readonly bytes: Uint8Array;
  readonly segmentBytes: number;
}

/** A Linux UDP socket that sends and receives many datagrams in one system call, with GSO and GRO: see udp(7). */
export class OffloadSocket implements DatagramSocket {
  readonly address: DatagramSocket['address'];
  readonly releasesSent = true;
  readonly receiveBufferBytes: number;
  sendErrors = 0;
  queuedBytes = 0;
  offload: OffloadState = { isActive: true };
  readonly input = {
    isReadDue: false,
    // A pending ICMP error hides the datagrams behind it. Looking up the error's name would slow cache hits.
    peek: (): boolean =>
      !this.isClosed && (this.libc.recv(this.fd, null, 0, c.MSG_PEEK) >= 0 || this.libc.errno() !== c.EAGAIN),
    read: (): void => this.handleEvents(0),
  };
  private readonly fd: number;
  private readonly isIpv6: boolean;
  private readonly addresses: SocketAddresses;
  private readonly poll: c.Poll;
  /** What waits for room in the kernel's send buffer. */
  private readonly queue = new Fifo<Run>();
  /** Bytes of the run in progress that have left. */
  private sentBytes = 0;
  private errorListener: SocketErrorListener | undefined;
  private slabMemory = new ArrayBuffer(0);
  private slab = new Uint8Array(this.slabMemory);
  private slabUsed = 0;
  private isClosed = false;

  /** Throws an error with a `code`, such as `EADDRINUSE`. */
  constructor(
    private readonly libc: c.Libc,
    local: Endpoint,
    private readonly onDatagram: DatagramListener,
  ) {
    this.isIpv6 = local.address.includes(':');
    this.addresses = new SocketAddresses(libc, this.isIpv6);
    const family = this.isIpv6 ? c.AF_INET6 : c.AF_INET;
    this.fd = this.check(libc.socket(family, c.SOCK_DGRAM | c.SOCK_NONBLOCK | c.SOCK_CLOEXEC, 0), 'socket');
    try {
      this.address = { ...this.open(local), family: this.isIpv6 ? 'IPv6' : 'IPv4' };
      const size = new Int32Array(1);
      libc.getsockopt(this.fd, ...c.SO_RCVBUF, size, Int32Array.of(4));
      this.receiveBufferBytes = size[0]!;
      this.poll = libc.poll(this.fd, READABLE, this.onPoll);
      ownEndpoints.add(this.address);
    } catch (error) {
      libc.close(this.fd);
      throw error;
    }
  }

  send(to: Endpoint, bytes: Uint8Array, segmentBytes = bytes.length): void {
    if (this.isClosed) return;
    if (this.queue.length === 0) {
      if (this.transmit(to, bytes, segmentBytes)) return;
      this.poll.start(WRITABLE_TOO, this.onPoll);
    }
    this.queue.push({ to, bytes, segmentBytes });
    this.queuedBytes += bytes.length;
  }

  onError(listener: SocketErrorListener): void {
    this.errorListener = listener;
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    ownEndpoints.delete(this.address);
    this.queue.clear();
    this.queuedBytes = 0;
    this.poll.close();
    this.libc.close(this.fd);
  }

  private open(local: Endpoint): Endpoint {
    const { libc, fd } = this;
    // The default sizes serve too, with more loss in bursts.
    this.setOption(c.SO_RCVBUF, SOCKET_BUFFER_BYTES);
    this.setOption(c.SO_SNDBUF, SOCKET_BUFFER_BYTES);
    this.check(this.setOption(c.UDP_GRO, 1), 'setsockopt');
    this.check(this.setIpOption(c.IP_RECVERR, c.IPV6_RECVERR, 1), 'setsockopt');
    this.check(this.setIpOption(c.IP_MTU_DISCOVER, c.IPV6_MTU_DISCOVER, c.IP_PMTUDISC_DO), 'setsockopt');
    const address = this.addresses.encode(local) ?? new Uint8Array(0);
    this.check(libc.bind(fd, address, address.length), 'bind');
    const bound = Buffer.alloc(c.ADDRESS_BYTES);
    this.check(libc.getsockname(fd, bound, Int32Array.of(bound.length)), 'getsockname');
    return this.addresses.decode(bound);
  }

  private check(result: number, call: string): number {
    if (result >= 0) return result;
    const code = this.lastError();
    throw Object.assign(new Error(`${call} ${code}`), { code });
  }

  private setOption(option: c.Option, value: number): number {
    return this.libc.setsockopt(this.fd, ...option, Int32Array.of(value), 4);
  }

  /** An IPv6 socket carries IPv4 too. */
  private setIpOption(ipv4: c.Option, ipv6: c.Option, value: number): number {
    return Math.min(this.setOption(ipv4, value), this.isIpv6 ? this.setOption(ipv6, value) : 0);
  }

  /** Returns false if the send buffer is full. Call again with the same run then. */
  private transmit(to: Endpoint, bytes: Uint8Array, segmentBytes: number): boolean {
    const address = this.addresses.destinationOf(to);
    if (address === undefined) {
      if (to.port === 0) this.sendErrors++;
      else this.fail('EAFNOSUPPORT', to);
      return true;
    }
    if (bytes.length <= segmentBytes) return this.sendOne(to, address, bytes) !== 'EAGAIN';
    if (!this.offload.isActive || this.sentBytes > 0) return this.sendEach(to, address, bytes, segmentBytes);
    const code = this.call(address, bytes, segmentBytes);
    if (code === undefined || code === 'EAGAIN') return code === undefined;
    return this.sendEach(to, address, bytes, segmentBytes, code);
  }

  /** @param runError why the datagrams could not leave together. */
  private sendEach(to: Endpoint, address: Uint8Array, bytes: Uint8Array, size: number, runError = ''): boolean {
    for (; this.sentBytes < bytes.length; this.sentBytes += size) {
      const code = this.sendOne(to, address, bytes.subarray(this.sentBytes, this.sentBytes + size));
      if (code === 'EAGAIN') return false;
      // Only if a datagram passes alone was the offload at fault, rather than the route or the size.
      if (this.sentBytes > 0 || code !== undefined || !REFUSALS.has(runError)) continue;
      this.offload = { isActive: false, obstacle: `the kernel or the network driver refused it with ${runError}` };
      this.report(OFFLOAD_REFUSED);
    }
    this.sentBytes = 0;
    return true;
  }

  /** Returns the error code, if any. */
  private sendOne(to: Endpoint, address: Uint8Array, datagram: Uint8Array): string | undefined {
    const code = this.call(address, datagram, 0);
    if (code === undefined || code === 'EAGAIN') return code;
    if (code !== 'EMSGSIZE') this.fail(code, to);
    // The engine uses these sizes without probing, so they may be fragmented. Any other is lost, which it detects.
    else if (datagram.length <= NETWORK_DATAGRAM_BYTES || isLoopback(to)) {
      this.setIpOption(c.IP_MTU_DISCOVER, c.IPV6_MTU_DISCOVER, c.IP_PMTUDISC_WANT);
      const fragmentError = this.call(address, datagram, 0);
      this.setIpOption(c.IP_MTU_DISCOVER, c.IPV6_MTU_DISCOVER, c.IP_PMTUDISC_DO);
      if (fragmentError === 'EAGAIN') return fragmentError;
      if (fragmentError !== undefined) this.fail(fragmentError, to);
    }
    return code;
  }

  /** Returns the error code, if any. @param segmentBytes 0 for a single datagram. */
  private call(address: Uint8Array, bytes: Uint8Array, segmentBytes: number, attempt = 1): string | undefined {
    const { libc, fd } = this;
    const result =
      segmentBytes === 0
        ? libc.sendto(fd, bytes, bytes.length, 0, address, address.length)
        : libc.sendSegments(fd, bytes, segmentBytes, address);
    if (result >= 0) return undefined;
    const code = this.lastError();
    // A full interface queue is packet loss, which the kernel reports only because of IP_RECVERR.
    if (code === 'ENOBUFS') return undefined;
    // No ICMP error causes EPERM. A firewall that rejects also answers with ICMP, which would hide it on a retry.
    if (code === 'EAGAIN' || code === 'EPERM' || attempt === SEND_ATTEMPTS) return code;
    return this.call(address, bytes, segmentBytes, attempt + 1);
  }

  /**
   * koffi calls back outside a callback scope, where a call into TLS or HTTP/2 runs promise callbacks in the middle of a
   * listener, or aborts the process. An immediate has a scope, and runs before the event loop polls again.
   */
  private readonly onPoll = (status: number): void => {
    this.input.isReadDue = true;
    ownContext.runInAsyncScope(setImmediate, undefined, this.handleEvents, status);
  };

  private readonly handleEvents = (status: number): void => {
    this.input.isReadDue = false;
    if (status < 0 || this.queue.length > 0) this.recover(status < 0);
    this.read(0, this.deliver);
  };

  /** Sends what has waited for room, and reads the pending errors. */
  private recover(hasError: boolean): void {
    for (let run = this.queue.peek(); run !== undefined; run = this.queue.peek()) {
      if (!this.transmit(run.to, run.bytes, run.segmentBytes) || this.isClosed) break;
      this.queue.shift();
      this.queuedBytes -= run.bytes.length;
    }
    if (this.isClosed) return;
    const isBlocked = this.queue.length > 0;
    // libuv stops polling a socket with a pending error.
    if (hasError || !isBlocked) this.poll.start(isBlocked ? WRITABLE_TOO : READABLE, this.onPoll);
    if (hasError) this.read(c.MSG_ERRQUEUE, this.deliverError);
  }

  /** A failure needs no handling: it is a pending ICMP error or an empty socket, and polling is level-triggered. */
  private read(flags: number, handle: (this: this, message: c.ReceivedMessage) => void): void {
    if (this.isClosed) return;
    const count = this.libc.receive(this.fd, flags);
    for (let i = 0; i < count && !this.isClosed; i++) handle.call(this, this.libc.inbox[i]!);
  }

  /** Hands out the datagrams of a read as views of slabs, with one copy per slab. */
  private deliver(message: c.ReceivedMessage): void {
    if ((message.flags() & c.MSG_TRUNC) !== 0) return;
    const from = this.addresses.decode(message.address);
    const length = message.length();
    const size = message.control(c.UDP_GRO) || length;
    for (let start = 0; start < length && !this.isClosed;) {
      const bytes = Math.min(length - start, size * Math.max(1, Math.floor(MAX_SLAB_BYTES / size)));
      if (this.slabUsed + bytes > this.slab.length) this.renewSlab(bytes);
      const { slab, slabMemory, slabUsed } = this;
      slab.set(message.bytes.subarray(start, start + bytes), slabUsed);
      start += bytes;
      this.slabUsed += bytes;
      for (let at = 0; at < bytes && !this.isClosed; at += size) {
        this.onDatagram(from, new Uint8Array(slabMemory, slabUsed + at, Math.min(size, bytes - at)));
      }
    }
  }

  private renewSlab(minBytes: number): void {
    this.slabMemory = new ArrayBuffer(Math.max(MIN_SLAB_BYTES, minBytes));
    this.slab = new Uint8Array(this.slabMemory);
    this.slabUsed = 0;
  }

  /** The address of a queued error is the destination of the datagram that caused it. */
  private deliverError(message: c.ReceivedMessage): void {
    const errno = message.control(this.isIpv6 ? c.IPV6_RECVERR : c.IP_RECVERR);
    if (errno > 0 && getSystemErrorName(-errno) === 'ECONNREFUSED') {
      this.errorListener?.('ECONNREFUSED', this.addresses.decode(message.address));
    }
  }

  private lastError(): string {
    return getSystemErrorName(-this.libc.errno());
  }

  private fail(code: string, to: Endpoint): void {
    this.sendErrors++;
    this.report(code, to);
  }

  /** Never within `send()`: the listener logs, and an application's logger may broadcast. */
  private report(code: string, to?: Endpoint): void {
    nextTick(() => this.isClosed || this.errorListener?.(code, to));
  }
}
