import { type MemberInfo, type NodeStatus, type PatternInfo, UNKNOWN_SERVICE } from '../runtime/index.js';
import type { CacheTrend } from './cache-trends.js';
import type { Rates } from './rates.js';

export interface Observation {
  readonly member: Pick<MemberInfo, 'id' | 'address' | 'zone' | 'tags' | 'state' | 'service' | 'host'>;
  /** The latest one, however old. */
  readonly status?: NodeStatus;
  /** How long ago that status arrived. Default: 0. */
  readonly statusAgeMs?: number;
  /** Whether the latest question went unanswered. */
  readonly isSilent?: boolean;
  readonly rates?: readonly Rates[];
  /** As of the latest status. */
  readonly caches?: readonly CacheTrend[];
  /** What gossip tells of its handlers. */
  readonly advertised: readonly PatternInfo[];
}

type Known = Pick<Observation, 'member' | 'status'>;

export function serviceOf({ member, status }: Known): string {
  return status?.instance?.service ?? member.service ?? UNKNOWN_SERVICE;
}

export function hostOf({ member, status }: Known): string | undefined {
  return status?.instance?.host ?? member.host;
}

export function handlersOf({ status, advertised }: Observation): readonly PatternInfo[] {
  return status?.statistics?.patterns.filter(({ direction }) => direction === 'handled') ?? advertised;
}

/** By id: the `name` tag, or the host, or the address. Members that share a host are told apart by their ports. */
export function namesOf(observations: readonly Known[]): Map<string, string> {
  const byHost = Map.groupBy(observations, each => hostOf(each) ?? '');
  return new Map(
    observations.map(each => {
      const { id, tags, address } = each.member;
      const host = hostOf(each);
      const port = host && byHost.get(host)!.length > 1 ? address.slice(address.lastIndexOf(':')) : '';
      return [id, tags.name || (host ? host + port : address.replace(/:6969$/, ''))];
    }),
  );
}
