import { decodeEndpoint, encodeEndpoint } from '../../../engine/index.js';
import type { Log } from '../../../shared/index.js';
import { isWildcardHost } from '../../network/host-port.js';

/** Names the node's own addresses that members would discard when they hear of them by gossip. */
export function warnOfDiscardedHosts(hosts: readonly string[], logger: Log): void {
  for (const host of hosts.filter(isDiscarded)) {
    logger.warn(
      'GWYH_NETWORK_ADDRESS_UNUSABLE',
      `Members do not share an address such as ${host} with each other, so some may never find this node, and miss ` +
        'its events. Set "bind" or "advertise" to an ordinary unicast address.',
    );
  }
}

function isDiscarded(host: string): boolean {
  // Peers see a mapped address as IPv4.
  const address = host.replace(/^::ffff:(?=\d+\.)/i, '');
  const bytes = encodeEndpoint({ address, port: 1 });
  return bytes !== undefined && !isWildcardHost(address) && decodeEndpoint(bytes) === undefined;
}
