import { type Endpoint, formatEndpoint } from '../../engine/index.js';
import { GwyhBindError, type Log } from '../../shared/index.js';
import { isClusterWorker } from './cluster-worker.js';
import {
  type DatagramListener,
  type DatagramNetwork,
  type DatagramSocket,
  OFFLOAD_REFUSED,
} from './datagram-network.js';
import { FallbackSocket } from './fallback-socket.js';
import { formatHostPort, type HostPort } from './host-port.js';
import { logSocketErrors } from './socket-error-log.js';

/** How long to wait for a required port, ms: after a hot reload the previous process is still closing. */
const BIND_TIMEOUT_MS = 3_000;

/** How long to wait for a port when another would do, ms. Covers a graceful leave; delays each further local node. */
const LEAVE_MS = 150;

/** How many ports above the shared one a cluster worker tries. */
const MAX_WORKER_OFFSET = 255;

interface BindSettings {
  readonly bind: HostPort;
  readonly isBindFlexible: boolean;
  readonly advertise: unknown;
  readonly offload: boolean;
  readonly network: DatagramNetwork;
  readonly logger: Log;
}

/**
 * Binds the configured address. If the port is in use, a cluster worker takes the next free one, and a node without a
 * configured port takes any.
 * @param moveDelayMs how long the preferred port must have been free before a node on another port moves there.
 */
export async function bindSocket(
  settings: BindSettings,
  listener: DatagramListener,
  moveDelayMs: () => number,
  onClosedPort: (to: Endpoint) => void,
): Promise<DatagramSocket> {
  try {
    const socket = await bindOrFallBack(settings, listener, moveDelayMs);
    const log = logSocketErrors(settings.logger, settings.network);
    socket.onError?.((code, to) => {
      if (code === OFFLOAD_REFUSED) {
        settings.logger.warn(
          'GWYH_NETWORK_OFFLOAD_DISABLED',
          `Segmentation offload is now off: ${socket.offload?.obstacle}. Nothing was lost.`,
        );
      } else if (code === 'ECONNREFUSED' && to !== undefined) onClosedPort(to);
      else log(code, to);
    });
    return socket;
  } catch (cause) {
    const error = new GwyhBindError(formatHostPort(settings.bind), codeOf(cause), cause);
    if (error.code === 'EADDRINUSE' && isClusterWorker() && settings.advertise !== undefined) {
      error.message += ' With "advertise", each cluster worker needs its own port in both "bind" and "advertise".';
    }
    throw error;
  }
}

/** Names the kind of socket, as the end of a log line. Empty on a network that has only one kind. */
export function describeSocket({ offload }: DatagramSocket): string {
  if (offload === undefined) return '';
  if (offload.isActive) return ', offloaded socket';
  return `, plain socket${offload.obstacle === undefined ? '' : ` (no offload: ${offload.obstacle})`}`;
}

async function bindOrFallBack(
  { bind, isBindFlexible, advertise, offload, network, logger }: BindSettings,
  listener: DatagramListener,
  moveDelayMs: () => number,
): Promise<DatagramSocket> {
  const addresses = await network.resolve(bind.host);
  // Prefer IPv4, where peers look by default: `localhost` may resolve to ::1 first.
  const local = { address: addresses.find(each => !each.includes(':')) ?? addresses[0]!, port: bind.port };
  // An advertised address maps to exactly one port.
  const isShared = isClusterWorker() && advertise === undefined && bind.port !== 0;
  const bindPort = (port: number, retryMs = 0): Promise<DatagramSocket> =>
    network.bind({ ...local, port }, listener, retryMs, offload);
  if (!isShared && !isBindFlexible) return bindPort(local.port, BIND_TIMEOUT_MS);
  try {
    return await bindPort(local.port, LEAVE_MS);
  } catch (error) {
    if (codeOf(error) !== 'EADDRINUSE') throw error;
  }
  const socket = await (isShared ? bindAbove(local.port, bindPort) : bindPort(0));
  if (isShared) {
    logger.log(
      `Port ${local.port} is in use, so this cluster worker binds ${formatEndpoint(socket.address)}. ` +
        'Peers on other hosts must be able to reach that UDP port too.',
    );
  }
  return new FallbackSocket(network, logger, local, socket, listener, moveDelayMs, isShared);
}

/** Consecutive ports, unlike ephemeral ones, fit in one firewall rule. */
async function bindAbove(shared: number, bindPort: (port: number) => Promise<DatagramSocket>): Promise<DatagramSocket> {
  const lastPort = Math.min(shared + MAX_WORKER_OFFSET, 65_535);
  for (let port = Math.min(shared + 1, lastPort); ; port++) {
    try {
      return await bindPort(port);
    } catch (error) {
      if (codeOf(error) !== 'EADDRINUSE' || port === lastPort) throw error;
    }
  }
}

function codeOf(error: unknown): string {
  return (error as { code?: string }).code ?? String(error);
}
