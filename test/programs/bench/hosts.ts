import { UsageError } from '../../support/processes/program.js';
import { missingRequirements } from '../netns/bed/requirements.js';
import { nameOf, SwitchedHosts } from '../netns/bed/switched-hosts.js';

export type NetworkPath = 'veth' | 'loopback';

/** Where a process runs. */
export interface Host {
  readonly address: string;
  /** Prepended to a command to run it there. */
  readonly prefix: readonly string[];
}

export interface Hosts {
  readonly path: NetworkPath;
  at(index: number): Host;
}

/** Runs `use` with network namespaces that veth pairs connect to one bridge, or on loopback if `args` ask for it. */
export async function withHosts<T>(
  count: number,
  args: readonly string[],
  use: (hosts: Hosts) => Promise<T>,
): Promise<T> {
  if (args.includes('--loopback')) return use({ path: 'loopback', at: () => ({ address: '127.0.0.1', prefix: [] }) });
  const missing = missingRequirements(['ip', 'tc']);
  if (missing.length > 0) {
    throw new UsageError(`Network namespaces need ${missing.join(' and ')}. Pass --loopback to run without them.`);
  }
  const hosts = new SwitchedHosts(count);
  try {
    return await use({ path: 'veth', at: index => hostAt(hosts, index) });
  } finally {
    await hosts.close();
  }
}

export function hostAt(hosts: SwitchedHosts, index: number): Host {
  return { address: hosts.addressOf(index), prefix: hosts.namespaces.prefixOf(nameOf(index)) };
}
