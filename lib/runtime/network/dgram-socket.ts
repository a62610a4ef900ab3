import { createSocket, type Socket, type SocketOptions } from 'node:dgram';
import { type Endpoint, NETWORK_DATAGRAM_BYTES } from '../../engine/index.js';
import type { DatagramListener, DatagramSocket, OffloadState, SocketErrorListener } from './datagram-network.js';
import { canonicalAddress } from './host-port.js';
import { ownContext } from './own-context.js';
import { isPortClosed } from './port-check.js';
import { growBuffers } from './socket-buffers.js';
import { nextTick } from './system-timers.js';
import { ownEndpoints } from './own-ports.js';

/** Binds a socket of `node:dgram`. @param obstacle why offload is not used, if it was asked for. */
export function bindDgram(local: Endpoint, onDatagram: DatagramListener, obstacle?: string): Promise<DatagramSocket> {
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
      resolve(new DgramSocket(socket, isIpv6, lookups, { isActive: false, obstacle }, onDatagram));
    });
  });
}

class DgramSocket implements DatagramSocket {
  readonly address: DatagramSocket['address'];
  readonly receiveBufferBytes: number;
  sendErrors = 0;
  private sends = 0;
  private completedSends = 0;
  private errorListener: SocketErrorListener | undefined;
  private isClosed = false;
  private readonly portChecks = new Set<AbortController>();

  constructor(
    private readonly socket: Socket,
    private readonly isIpv6: boolean,
    private readonly lookups: { readonly count: number },
    readonly offload: OffloadState,
    onDatagram: DatagramListener,
  ) {
    const { address, port } = socket.address();
    this.address = { address: canonicalAddress(address), port, family: isIpv6 ? 'IPv6' : 'IPv4' };
    ownEndpoints.add(this.address);
    this.receiveBufferBytes = growBuffers(socket);
    socket.on('error', error => this.fail(error));
    socket.on('message', (datagram, from) => {
      // An empty datagram is a peer's port check.
      if (datagram.length === 0) return;
      onDatagram(isIpv6 ? { address: canonicalAddress(from.address), port: from.port } : from, datagram);
    });
  }

  get queuedBytes(): number {
    const pending = this.sends - this.completedSends;
    // Spares a quiet node a native call before each send and each dispatch.
    if (this.isClosed || pending === 0) return 0;
    // Deno does not report its queue. With 0, the caller would overwrite datagrams that have not left.
    return this.socket.getSendQueueSize?.() ?? pending * NETWORK_DATAGRAM_BYTES;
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
    else if (!isIpv4 && !this.isIpv6) nextTick(() => this.fail({ code: 'EAFNOSUPPORT', ...to }));
    else {
      this.sends++;
      this.socket.send(datagram, to.port, isIpv4 && this.isIpv6 ? `::ffff:${to.address}` : to.address, this.onSent);
    }
  }

  checkPort(to: Endpoint): void {
    if (this.isClosed || to.port === 0) return;
    const check = new AbortController();
    this.portChecks.add(check);
    void isPortClosed(this.address.address, to, check.signal).then(isRefused => {
      this.portChecks.delete(check);
      if (isRefused && !this.isClosed) this.errorListener?.('ECONNREFUSED', to);
    });
  }

  onError(listener: SocketErrorListener): void {
    this.errorListener = listener;
  }

  close(): Promise<void> {
    if (this.isClosed) return Promise.resolve();
    this.isClosed = true;
    ownEndpoints.delete(this.address);
    for (const check of this.portChecks) check.abort();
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
    this.errorListener?.(code, address && port ? { address: canonicalAddress(address), port } : undefined);
  }
}
