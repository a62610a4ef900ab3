/** What the `cache` commands share: their arguments, and the words for their results. */
import type { CacheName } from '../../cache/tools.js';
import type { CacheStatus, MemberInfo } from '../../runtime/index.js';
import type { GlobalFlags } from '../arguments.js';
import { list } from '../doctor/finding.js';
import { CommandError, Exit } from '../exit.js';
import { printError, toJson } from '../output.js';
import type { CacheReport } from './cluster-caches.js';

const MAX_NAMESPACES = 5;

export const NO_CACHE =
  'No instance of this cluster has a GwyhCache or a GwyhKeyvStore. Run "nestjs-gwyh members" to see which cluster it is.';

export interface NameFlags extends GlobalFlags {
  readonly tag?: string;
  readonly namespace?: readonly string[];
}

export function parseName(key: string | undefined, { tag, namespace = [] }: NameFlags): CacheName {
  if (key !== undefined && tag === undefined) return { kind: 'key', name: key, namespace };
  if (key === undefined && tag !== undefined) return { kind: 'tag', name: tag, namespace };
  throw new CommandError('Name either a key, such as price:7, or a tag, such as --tag prices.', Exit.usage);
}

export function describeName({ kind, name }: CacheName): string {
  return `the ${kind} ${toJson(name)}`;
}

export function describeMember({ service, host, address }: MemberInfo): string {
  return service === undefined ? address : `${service} on ${host} (${address})`;
}

export function countInstances(count: number): string {
  return `${count} ${count === 1 ? 'instance' : 'instances'}`;
}

export function holders(reports: readonly CacheReport[]): CacheReport[] {
  return reports.filter(({ found }) => found !== undefined && found.count > 0);
}

export function toJsonRow({ member: { id, service, host, address }, answer, found }: CacheReport): object {
  return { id, service, host, address, answer, ...found };
}

/** Undefined if no instance is partitioned. */
export function describePartition(
  states: readonly (Pick<CacheStatus, 'state' | 'lostAddresses'> | undefined)[],
): string | undefined {
  if (!states.some(each => each?.state === 'partitioned')) return undefined;
  const lost = [...new Set(states.flatMap(each => each?.lostAddresses ?? []))];
  if (lost.length === 0) {
    return 'Caches may miss invalidations: a member or seed does not answer, or has returned within the last 15 s. Try again shortly.';
  }
  return `Caches may miss invalidations. Crashed or cut off: ${list(lost)}. If an instance runs there, run "nestjs-gwyh doctor" in its shell.`;
}

export function warnOfOtherNamespaces(name: CacheName, reports: readonly CacheReport[]): void {
  const namespaces = reports.flatMap(({ found }) => found?.otherNamespaces ?? []);
  const options = namespaces.map(names =>
    names.length === 0 ? 'without --namespace' : `with ${names.map(each => `--namespace ${toJson(each)}`).join(' ')}`,
  );
  for (const each of [...new Set(options)].slice(0, MAX_NAMESPACES)) {
    printError(`warning: Another namespace has ${describeName(name)}. If you meant that, run the command ${each}.`);
  }
}
