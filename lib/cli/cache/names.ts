/** What `cache find` and `cache invalidate` share: their arguments, and the words for their results. */
import type { CacheName } from '../../cache/tools.js';
import type { MemberInfo } from '../../runtime/index.js';
import type { GlobalFlags } from '../arguments.js';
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
export function describePartition(states: readonly (string | undefined)[]): string | undefined {
  const count = states.filter(state => state === 'partitioned').length;
  if (count === 0) return undefined;
  return (
    `${countInstances(count)} ${count === 1 ? 'is' : 'are'} partitioned: other instances have crashed or are cut off, ` +
    'and this command does not reach those. Compare "nestjs-gwyh members" with the instances that should run.'
  );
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
