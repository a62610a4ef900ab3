import {
  GwyhInspector,
  type GwyhNode,
  GwyhUnsupportedError,
  isVisitor,
  type MemberInfo,
  type NodeStatus,
} from '../runtime/index.js';

/** Each request may need a handshake, and a node limits how many it has pending. */
const MAX_IN_FLIGHT = 64;

export interface MemberReport {
  readonly member: MemberInfo;
  readonly answer: 'ok' | 'unsupported' | 'unreachable';
  readonly status?: NodeStatus;
  /** Bounds of how far the member's clock is ahead of ours, ms. */
  readonly skewMs?: { readonly min: number; readonly max: number };
}

export const NO_STATUS = { ok: '', unsupported: 'older version, no status', unreachable: 'no answer' };

/** The ids of the members that leave gracefully from now on. Their silence is no fault. */
export function trackLeavers(node: GwyhNode): ReadonlySet<string> {
  const left = new Set<string>();
  node.on('left', ({ id }) => void left.add(id));
  return left;
}

/** Asks all members except visitors for their status. Sorted by zone and address. */
export async function survey(node: GwyhNode, timeoutMs: number): Promise<MemberReport[]> {
  const inspector = new GwyhInspector(node, { timeoutMs });
  const left = trackLeavers(node);
  const members = node
    .members()
    .filter(member => !isVisitor(member))
    .sort((a, b) => a.zone.localeCompare(b.zone) || a.address.localeCompare(b.address, 'en', { numeric: true }));
  const reports = await mapConcurrently(members, async (member): Promise<MemberReport> => {
    const askedAt = Date.now();
    try {
      const status = await inspector.status(member.id);
      const skewMs = { min: status.clock - Date.now(), max: status.clock - askedAt };
      return { member: { ...member, tags: status.tags }, answer: 'ok', status, skewMs };
    } catch (error) {
      return { member, answer: error instanceof GwyhUnsupportedError ? 'unsupported' : 'unreachable' };
    }
  });
  // A visitor's tag may only have arrived with its status.
  return reports.filter(({ member }) => !left.has(member.id) && !isVisitor(member));
}

export async function mapConcurrently<In, Out>(items: readonly In[], map: (item: In) => Promise<Out>): Promise<Out[]> {
  const results: Out[] = [];
  const queue = items.entries();
  const work = async (): Promise<void> => {
    for (const [i, item] of queue) results[i] = await map(item);
  };
  await Promise.all(Array.from({ length: MAX_IN_FLIGHT }, work));
  return results;
}
