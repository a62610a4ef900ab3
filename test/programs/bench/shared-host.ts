import { readFileSync } from 'node:fs';
import { Namespaces } from '../netns/bed/namespaces.js';
import type { Host } from './hosts.js';
import { cpuSeconds } from './processes.js';

const NAMESPACE = 'shared';

/** A documentation address (RFC 5737). A node treats it like another machine's. */
const ADDRESS = '192.0.2.1';

export type Counters = Record<'cpuMs' | 'bytes' | 'packets', number>;

/**
 * Runs `use` with a new network namespace, for processes that talk to each other as they would between machines.
 * @param subnet the addresses that they may bind.
 */
export async function withSharedHost<T>(use: (host: Host) => Promise<T>, subnet = `${ADDRESS}/32`): Promise<T> {
  const namespaces = new Namespaces();
  try {
    namespaces.add(NAMESPACE);
    namespaces.ip(NAMESPACE, 'link set lo mtu 1500');
    namespaces.ip(NAMESPACE, `address add ${subnet} dev lo`);
    return await use({ address: subnet.split('/')[0]!, prefix: namespaces.prefixOf(NAMESPACE) });
  } finally {
    await namespaces.close();
  }
}

/** The CPU time of these processes, and the traffic of the interface that they share. */
export function readCounters(pids: readonly number[]): Counters {
  const [, bytes, packets] = /\blo:\s*(\d+)\s+(\d+)/.exec(readFileSync(`/proc/${pids[0]}/net/dev`, 'utf8'))!;
  return { cpuMs: 1_000 * cpuSeconds(pids), bytes: Number(bytes), packets: Number(packets) };
}
