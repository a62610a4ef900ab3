import { formatEndpoint } from '../../engine/index.js';
import { type Log, LogThrottle } from '../../shared/index.js';
import type { DatagramNetwork, SocketErrorListener } from './datagram-network.js';

/** Minimum time between two warnings for one error code, ms. */
const WARN_MS = 60_000;

const REMEDIES: Readonly<Record<string, string>> = {
  EPERM: 'Check the firewall rules for outgoing UDP.',
  EACCES: 'Check the firewall rules, and that the peer is not a broadcast address.',
  ENETUNREACH: 'Check the routes of this host.',
  EHOSTUNREACH: 'Check the routes of this host.',
  EINVAL: 'Check that the "bind" address can reach the peer; a loopback address cannot reach other hosts.',
  EADDRNOTAVAIL: 'Check that the "bind" address still belongs to this host.',
  EAFNOSUPPORT: 'Set "bind" to "[::]" to reach both IPv4 and IPv6 peers.',
  EMSGSIZE: 'Lower "maxDatagramBytes" if this persists.',
  ENOBUFS: 'The system is out of network buffers.',
};

/** Returns a listener that logs each error code at most once a minute. */
export function logSocketErrors(logger: Log, clock: Pick<DatagramNetwork, 'now'>): SocketErrorListener {
  const throttle = new LogThrottle(clock, WARN_MS);
  return (code, to) => {
    if (!throttle.admit(code)) return;
    const failure = to === undefined ? 'UDP socket error' : `Cannot send to ${formatEndpoint(to)}`;
    const remedy = code in REMEDIES ? ` ${REMEDIES[code]}` : '';
    logger.warn(
      'GWYH_NETWORK_SOCKET_ERROR',
      `${failure} (${code}).${remedy} The "sendErrors" metric counts every occurrence.`,
    );
  };
}
