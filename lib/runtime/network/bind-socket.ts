import { type Endpoint, formatEndpoint } from '../../engine/index.js';
import { isClusterWorker } from './cluster-worker.js';
import type { DatagramListener, DatagramNetwork, DatagramSocket } from './datagram-network.js';
import { GwyhBindError } from '../base/errors.js';
import { FallbackSocket } from './fallback-socket.js';
import { formatHostPort, type HostPort } from './host-port.js';
import type { GwyhLogger } from '../logging/logger.js';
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
  readonly network: DatagramNetwork;
  readonly logger: GwyhLogger;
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
): Promise<DatagramSocket> {
  try {
    const socket = await bindOrFallBack(settings, listener, moveDelayMs);
    socket.onError?.(logSocketErrors(settings.logger, settings.network));
    return socket;
  } catch (cause) {
    const error = new GwyhBindError(formatHostPort(settings.bind), codeOf(cause), cause);
    if (error.code === 'EADDRINUSE' && isClusterWorker() && settings.advertise !== undefined) {
      error.message += ' With "advertise", each cluster worker needs its own port in both "bind" and "advertise".';
    }
    throw error;
  }
}

async function bindOrFallBack(
  { bind, isBindFlexible, advertise, network, logger }: BindSettings,
  listener: DatagramListener,
  moveDelayMs: () => number,
): Promise<DatagramSocket> {
  const addresses = await network.resolve(bind.host);
  // Prefer IPv4, where peers look by default: `localhost` may resolve to ::1 first.
  const local = { address: addresses.find(each => !each.includes(':')) ?? addresses[0]!, port: bind.port };
  // An advertised address maps to exactly one port.
  const isShared = isClusterWorker() && advertise === undefined && bind.port !== 0;
  if (!isShared && !isBindFlexible) return network.bind(local, listener, BIND_TIMEOUT_MS);
  try {
    return await network.bind(local, listener, LEAVE_MS);
  } catch (error) {
    if (codeOf(error) !== 'EADDRINUSE') throw error;
  }
  const socket = await (isShared ? bindAbove(network, local, listener) : network.bind({ ...local, port: 0 }, listener));
  if (isShared) {
    logger.log(
      `Port ${local.port} is in use, so this cluster worker binds ${formatEndpoint(socket.address)}. ` +
        'Peers on other hosts must be able to reach that UDP port too.',
    );
  }
  return new FallbackSocket(network, logger, local, socket, listener, moveDelayMs, isShared);
}

/** Consecutive ports, unlike ephemeral ones, fit in one firewall rule. */
async function bindAbove(
  network: DatagramNetwork,
  shared: Endpoint,
  listener: DatagramListener,
): Promise<DatagramSocket> {
  const lastPort = Math.min(shared.port + MAX_WORKER_OFFSET, 65_535);
  for (let port = Math.min(shared.port + 1, lastPort); ; port++) {
    try {
      return await network.bind({ ...shared, port }, listener);
    } catch (error) {
      if (codeOf(error) !== 'EADDRINUSE' || port === lastPort) throw error;
    }
  }
}

function codeOf(error: unknown): string {
  return (error as { code?: string }).code ?? String(error);
}
