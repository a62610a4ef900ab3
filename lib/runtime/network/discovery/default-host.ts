import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import type { DatagramNetwork } from '../datagram-network.js';
import { isWildcardHost } from '../host-port.js';
import { isProvider, type Seed } from './seed-provider.js';

/** The start waits this long for the seeds' addresses, ms. */
const LOOKUP_MS = 2_000;

const LOOPBACK_HOSTS = ['127.0.0.1', '::1', 'localhost'];

/** Whether the default bind must be `::`: the seeds have only IPv6 addresses, or none yet and this machine has only those. */
export async function needsIpv6(
  network: DatagramNetwork,
  seeds: readonly Seed[],
  own = ownAddresses(),
): Promise<boolean> {
  // Machines without IPv6 start without a lookup.
  if (!own.some(isIpv6)) return false;
  const found: string[] = [];
  const lookup = new AbortController();
  const ended = new Promise(resolve => lookup.signal.addEventListener('abort', resolve));
  const resolveSeed = async (seed: Seed): Promise<unknown> => {
    if (isProvider(seed)) return Promise.allSettled((await seed.list(network, lookup.signal)).map(resolveSeed));
    found.push(...(await network.resolve(seed.host, lookup.signal)));
    return found.every(isIpv6) || lookup.abort();
  };
  const cancel = network.schedule(network.now() + LOOKUP_MS, () => lookup.abort());
  await Promise.race([ended, Promise.allSettled(seeds.map(resolveSeed))]);
  cancel();
  return (found.length > 0 ? found : own).every(isIpv6);
}

/** The hosts at which a socket with this bound address is reached. */
export function hostsOf(bound: string): string[] {
  if (isWildcardHost(bound)) return [...LOOPBACK_HOSTS, ...ownAddresses()];
  return LOOPBACK_HOSTS.includes(bound) ? [bound, 'localhost'] : [bound];
}

/** Without loopback and link-local addresses. */
function ownAddresses(): string[] {
  try {
    const all = Object.values(networkInterfaces()).flatMap(list => list ?? []);
    return all.filter(each => !each.internal && !isLinkLocal(each)).map(({ address }) => address);
  } catch {
    // Some sandboxes refuse the call.
    return [];
  }
}

/** Pods of an IPv6-only cluster can have an address in 169.254.0.0/16, which serves only for egress. */
function isLinkLocal({ address, scopeid }: NetworkInterfaceInfo): boolean {
  return Boolean(scopeid) || address.startsWith('169.254.');
}

function isIpv6(address: string): boolean {
  return address.includes(':');
}
