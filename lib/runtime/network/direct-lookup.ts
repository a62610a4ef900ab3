import type { SrvRecord } from 'node:dns';
import { Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';

/** Resolves a name without `getaddrinfo`, from the hosts file or DNS. Rejects if it finds nothing, or lacks the files. */
export async function directLookup(host: string, signal: AbortSignal): Promise<string[]> {
  const listed = hostsFileAddresses(await readFile('/etc/hosts', 'utf8'), host);
  if (listed.length > 0) return listed;
  const resolver = new Resolver();
  signal.addEventListener('abort', () => resolver.cancel());
  for (const name of searchNames(await readFile('/etc/resolv.conf', 'utf8'), host)) {
    signal.throwIfAborted();
    const queries = [resolver.resolve4(name), resolver.resolve6(name)];
    const addresses = (await Promise.all(queries.map(query => query.catch(emptyIfUnknown)))).flat();
    if (addresses.length > 0) return addresses;
  }
  throw new Error(`No address found for "${host}".`);
}

/** Queries SRV records with the search domains, which Node.js does not apply. Rejects when it finds nothing. */
export async function srvLookup(service: string, signal: AbortSignal): Promise<SrvRecord[]> {
  const resolver = new Resolver();
  signal.addEventListener('abort', () => resolver.cancel());
  let failure: unknown;
  let unreadable: Error | undefined;
  // A full name resolves without the file, which Windows does not have.
  const resolvConf = await readFile('/etc/resolv.conf', 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') unreadable = explainUnreadable(error.code);
    return '';
  });
  for (const name of searchNames(resolvConf, service)) {
    signal.throwIfAborted();
    try {
      const records = await resolver.resolveSrv(name).catch(emptyIfUnknown);
      if (records.length > 0) return records;
    } catch (error) {
      // A server may refuse one search domain and answer for the next.
      failure = error;
    }
  }
  throw unreadable ?? failure ?? new Error('no SRV record found');
}

function explainUnreadable(code: string | undefined): Error {
  const fix = code === 'ERR_ACCESS_DENIED' ? 'Add --allow-fs-read=/etc/resolv.conf' : 'Check its permissions';
  return new Error(
    `reading the search domains from /etc/resolv.conf failed with ${code}. ${fix}, or use the full name`,
  );
}

export function hostsFileAddresses(hostsFile: string, host: string): string[] {
  return fieldsOf(hostsFile)
    .filter(([address, ...names]) => isIP(address!) && names.some(name => name.toLowerCase() === host.toLowerCase()))
    .map(([address]) => address!);
}

/** The names to query, in the order that resolv.conf(5) prescribes. */
export function searchNames(resolvConf: string, host: string): string[] {
  if (host.endsWith('.')) return [host];
  const lines = fieldsOf(resolvConf);
  const domains = lines.findLast(([keyword]) => keyword === 'search' || keyword === 'domain')?.slice(1) ?? [];
  const ndots = lines.flat().findLast(field => field.startsWith('ndots:')) ?? 'ndots:1';
  const qualified = domains.filter(domain => domain !== '.').map(domain => `${host}.${domain}`);
  return host.split('.').length > Number(ndots.split(':')[1]) ? [host, ...qualified] : [...qualified, host];
}

function fieldsOf(file: string): string[][] {
  return file.split('\n').map(line => line.split(/[#;]/)[0]!.trim().split(/\s+/));
}

function emptyIfUnknown(error: NodeJS.ErrnoException): never[] {
  if (error.code === 'ENOTFOUND' || error.code === 'ENODATA') return [];
  throw error;
}
