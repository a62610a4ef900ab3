import { createSocket, type Socket } from 'node:dgram';
import { type Endpoint, isLoopback } from '../../engine/index.js';
import { isWildcardHost } from './host-port.js';
import { ownContext } from './own-context.js';
import { clearTimeout, setTimeout } from './system-timers.js';

/** How long a check waits for the ICMP error, ms. Covers the round trip to another continent. */
const ICMP_WAIT_MS = 500;

/** What a check sends. Nodes discard it unread. */
const EMPTY_DATAGRAM = new Uint8Array(0);

/**
 * Whether the endpoint's port is known to be closed. A socket of `node:dgram` that serves many peers gets no ICMP
 * errors, so this takes a socket of its own. Never rejects, and does not keep the process alive.
 * @param ownAddress where the node is bound.
 * @param signal ends the check, with false.
 */
export function isPortClosed(ownAddress: string, to: Endpoint, signal: AbortSignal): Promise<boolean> {
  // On Windows, libuv discards the error even on a connected socket.
  const check = process.platform === 'win32' ? isFreeOnThisHost : isRefused;
  // The process may be out of file descriptors, or may not be allowed to bind.
  return ownContext.runInAsyncScope(check, undefined, ownAddress, to, signal).catch(() => false);
}

/** Sends one datagram from a connected socket, to which the system does pass an ICMP "port unreachable". */
async function isRefused(ownAddress: string, to: Endpoint, signal: AbortSignal): Promise<boolean> {
  const socket = await bind({ address: isWildcardHost(ownAddress) ? wildcardFor(to) : ownAddress, port: 0 });
  return new Promise(resolve => {
    let hasEnded = false;
    const end = (error?: NodeJS.ErrnoException): void => {
      if (hasEnded) return;
      hasEnded = true;
      clearTimeout(timer);
      socket.close();
      resolve(error?.code === 'ECONNREFUSED');
    };
    const giveUp = (): void => end();
    const timer = setTimeout(giveUp, ICMP_WAIT_MS).unref();
    if (signal.aborted) return giveUp();
    signal.addEventListener('abort', giveUp);
    socket.on('error', end);
    socket.once('connect', () => hasEnded || socket.send(EMPTY_DATAGRAM));
    socket.connect(to.port, to.address);
  });
}

/** Binds the port for a moment. A node that starts there meanwhile tries again. Rejects if the port is in use. */
async function isFreeOnThisHost(ownAddress: string, to: Endpoint, signal: AbortSignal): Promise<boolean> {
  if (!isLoopback(to)) return false;
  // Windows lets a wildcard and a specific address share a port, so both are tried. A node that binds loopback assumes
  // that its peers do too, because binding the wildcard would make the firewall ask the user.
  const addresses = isWildcardHost(ownAddress) ? [wildcardFor(to), to.address] : [to.address];
  for (const address of addresses) (await bind({ address, port: to.port })).close();
  return !signal.aborted;
}

function bind({ address, port }: Endpoint): Promise<Socket> {
  const family = address.includes(':') ? 6 : 4;
  const socket = createSocket({
    type: family === 6 ? 'udp6' : 'udp4',
    lookup: (host, _options, callback) => callback(null, host, family),
  }).unref();
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => void socket.close(() => reject(error));
    socket.once('error', fail);
    // Without `exclusive`, cluster workers would share one socket of the primary.
    socket.bind({ address, port, exclusive: true }, () => resolve(socket.off('error', fail)));
  });
}

function wildcardFor({ address }: Endpoint): string {
  return address.includes(':') ? '::' : '0.0.0.0';
}
