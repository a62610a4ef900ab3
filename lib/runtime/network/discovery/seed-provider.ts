import type { DatagramNetwork } from '../datagram-network.js';
import { formatHostPort, type HostPort } from '../host-port.js';

export interface SeedProvider {
  /** Identifies the provider in messages. */
  readonly name: string;
  list(network: DatagramNetwork, signal: AbortSignal): Promise<readonly HostPort[]>;
}

export type Seed = HostPort | SeedProvider;

export function isProvider(seed: Seed): seed is SeedProvider {
  return 'list' in seed;
}

export function formatSeed(seed: Seed): string {
  return isProvider(seed) ? seed.name : formatHostPort(seed);
}
