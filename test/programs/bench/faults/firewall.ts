import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Host } from '../hosts.js';

/** Drops all packets between two hosts, for as long as their namespaces exist. */
export async function dropBetween(a: Host, b: Host): Promise<void> {
  await Promise.all([dropIncoming(a, b), dropIncoming(b, a)]);
}

/** A rule for outgoing packets would tell the sender with EPERM, which a firewall on the path does not. */
async function dropIncoming(host: Host, from: Host): Promise<void> {
  const [command, ...args] = host.prefix;
  if (command === undefined) throw new Error(`${host.address} has no network namespace for a firewall rule.`);
  const rules = [
    'add table ip bench',
    'add chain ip bench incoming { type filter hook input priority 0; }',
    `add rule ip bench incoming ip saddr ${from.address} drop`,
  ];
  await promisify(execFile)(command, [...args, 'nft', rules.join('; ')]);
}
