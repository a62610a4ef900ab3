import type { DatagramNetwork } from '../datagram-network.js';
import type { HostPort } from '../host-port.js';

/** Lists the targets of a name's SRV records. */
export async function listSrv(service: string, network: DatagramNetwork, signal: AbortSignal): Promise<HostPort[]> {
  if (network.resolveSrv === undefined) throw new Error('the "network" option does not support SRV records');
  const records = await network.resolveSrv(service, signal);
  // The target "." means that the service is not available (RFC 2782).
  const usable = records.filter(({ name, port }) => name !== '' && name !== '.' && port !== 0);
  if (usable.length === 0) throw new Error('no SRV record has a target and a port');
  // Sorted so that all nodes keep the same part of a long list. The final dot skips the search domains.
  return usable
    .toSorted((a, b) => a.priority - b.priority || a.name.localeCompare(b.name) || a.port - b.port)
    .map(({ name, port }) => ({ host: name.replace(/\.?$/, '.'), port }));
}
