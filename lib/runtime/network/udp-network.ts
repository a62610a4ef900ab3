import { AsyncResource } from 'node:async_hooks';
import { createSocket, type Socket, type SocketOptions } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { isIP, SocketAddress } from 'node:net';
import { performance } from 'node:perf_hooks';
import type { Endpoint } from '../../engine/index.js';
import type { DatagramListener, DatagramNetwork, DatagramSocket, SocketErrorListener } from './datagram-network.js';
import { directLookup, srvLookup } from './direct-lookup.js';
import { LookupQueue } from './lookup-queue.js';
import { systemRandom } from './system-random.js';
import { clearTimeout, nextTick, queueMicrotask, setImmediate, setTimeout, wallClock } from './system-timers.js';
import { withSlack } from './timer-slack.js';

/**
 * Socket buffers asked for, bytes; the system gives what it allows (`net.core.rmem_max`). A burst larger than the
 * receive buffer is lost while the process is busy elsewhere.
 */
const SOCKET_BUFFER_BYTES = 4 * 1024 * 1024;

/**
 * The async context of all callbacks. Otherwise handlers of remote events would inherit the `AsyncLocalStorage` state
 * (user, tenant, trace) of the request that emitted last.
 */
const ownContext = new AsyncResource('gwyh');

/** Shared by all nodes of the process, as the thread pool is. */
const lookupQueue = new LookupQueue(
  async host => (await lookup(host, { all: true })).map(entry => entry.address),
  directLookup,
);

/** UDP sockets, names, clocks and randomness of the operating system. */
export const udpNetwork: DatagramNetwork = {
  bind,
  async resolve(host, signal) {
    if (isIP(host) !== 0) return [spell(host)];
    return (await lookupQueue.resolve(host, signal)).map(spell);
  },
  resolveSrv: srvLookup,
  now: () => performance.now(),
  wallClock,
  schedule(at, callback) {
    const now = performance.now();
    const delay = Math.min(Math.max(0, Math.ceil(withSlack(at, now) - now)), MAX_TIMEOUT_MS);
    const timer = ownContext.runInAsyncScope(setTimeout, undefined, callback, delay);
    return () => clearTimeout(timer);
  },
  endOfTurn: callback => void ownContext.runInAsyncScope(setImmediate, undefined, callback),
  // A tick queued from a microtask runs only once the microtask queue is empty.
  afterReactions: callback => ownContext.runInAsyncScope(queueMicrotask, undefined, () => nextTick(callback)),
  random: systemRandom,
};

/** Time between two tries to get a port that is taken, ms. */
const BIND_RETRY_MS = 20;

/** Longest delay `setTimeout` takes; a timer that fires early is simply set again. */
const MAX_TIMEOUT_MS = 0x7fff_ffff;

async function bind(local: Endpoint, onDatagram: DatagramListener, retryMs = 0): Promise<DatagramSocket> {
  const until = performance.now() + retryMs;
  for (;;) {
    try {
      return await bindOnce(local, onDatagram);
    } catch (error) {
      if ((error as { code?: string }).code !== 'EADDRINUSE' || performance.now() >= until) throw error;
    }
    await new Promise(resolve => setTimeout(resolve, BIND_RETRY_MS));
  }
}

function bindOnce(local: Endpoint, onDatagram: DatagramListener): Promise<DatagramSocket> {
  const isIpv6 = local.address.includes(':');
  const lookups = { count: 0 };
  const options: SocketOptions = {
    type: isIpv6 ? 'udp6' : 'udp4',
    // Destinations are always IP literals, so answer synchronously to avoid delaying sends.
    lookup: (host, _options, callback) => {
      lookups.count++;
      callback(null, host, isIpv6 ? 6 : 4);
    },
  };
  // Message events run in the async context in which the socket was created.
  const socket = ownContext.runInAsyncScope(() => createSocket(options));
  return new Promise((resolve, reject) => {
    const fail = (error: Error) => socket.close(() => reject(error));
    socket.once('error', fail);
    socket.bind({ address: local.address, port: local.port, exclusive: true }, () => {
      socket.off('error', fail);
      lookups.count = 0;
      resolve(new UdpSocket(socket, isIpv6, lookups, onDatagram));
    });
  });
}

class UdpSocket implements DatagramSocket {
  readonly address: DatagramSocket['address'];
  sendErrors = 0;
  private sends = 0;
  private completedSends = 0;
  private errorListener: SocketErrorListener | undefined;
  private isClosed = false;

  constructor(
    private readonly socket: Socket,
    private readonly isIpv6: boolean,
    private readonly lookups: { readonly count: number },
    onDatagram: DatagramListener,
  ) {
    const { address, port } = socket.address();
    this.address = { address: canonical(address), port, family: isIpv6 ? 'IPv6' : 'IPv4' };
    for (const grow of [socket.setRecvBufferSize, socket.setSendBufferSize]) {
      try {
        grow.call(socket, SOCKET_BUFFER_BYTES);
      } catch {
        // The default size serves too, with more loss in bursts.
      }
    }
    socket.on('error', error => this.fail(error));
    if (isIpv6) {
      socket.on('message', (datagram, from) =>
        onDatagram({ address: canonical(from.address), port: from.port }, datagram),
      );
    } else socket.on('message', (datagram, from) => onDatagram(from, datagram));
  }

  get receiveBufferBytes(): number {
    return this.socket.getRecvBufferSize();
  }

  get queuedBytes(): number {
    // Spares a quiet node a native call before each send and each dispatch.
    return this.isClosed || this.completedSends === this.sends ? 0 : this.socket.getSendQueueSize();
  }

  /** Node.js passes a datagram to the kernel or the send queue as soon as its lookup has completed. */
  get releasesSent(): boolean {
    return this.lookups.count === this.sends;
  }

  send(to: Endpoint, datagram: Uint8Array): void {
    if (this.isClosed) return;
    const isIpv4 = !to.address.includes(':');
    // Only a forged datagram comes from port 0. Node.js would throw on the reply.
    if (to.port === 0) this.sendErrors++;
    else if (!isIpv4 && !this.isIpv6) this.fail({ code: 'EAFNOSUPPORT', ...to });
    else {
      this.sends++;
      this.socket.send(datagram, to.port, isIpv4 && this.isIpv6 ? `::ffff:${to.address}` : to.address, this.onSent);
    }
  }

  onError(listener: SocketErrorListener): void {
    this.errorListener = listener;
  }

  close(): Promise<void> {
    if (this.isClosed) return Promise.resolve();
    this.isClosed = true;
    return new Promise(resolve => this.socket.close(() => resolve()));
  }

  private readonly onSent = (error: Error | null): void => {
    this.completedSends++;
    if (error !== null) this.fail(error);
  };

  private fail({ code = 'UNKNOWN', address, port }: Partial<NodeJS.ErrnoException & Endpoint>): void {
    this.sendErrors++;
    // Closing cancels the queued sends, which is no failure to report.
    if (this.isClosed) return;
    this.errorListener?.(code, address && port ? { address: canonical(address), port } : undefined);
  }
}

/** Normalises an IP literal to the form that sockets report, because the engine compares addresses as strings. */
function spell(literal: string): string {
  if (!literal.includes(':')) return literal;
  const [ipv6, scope] = literal.split('%');
  const { address } = new SocketAddress({ address: ipv6, family: 'ipv6' });
  return canonical(scope === undefined ? address : `${address}%${scope}`);
}

/** IPv4 addresses mapped into IPv6, as a dual-stack socket reports them, in their usual form. */
function canonical(address: string): string {
  return address.startsWith('::ffff:') && address.includes('.') ? address.slice('::ffff:'.length) : address;
}
