import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf, logOf, udpNetwork } from '../../runtime/internal.js';
import type { Log } from '../../shared/index.js';
import type { MemberId } from '../base/invalidation.js';
import { pause } from './peer.js';
import type { ReplicaSet } from './replica-set.js';
import type { Sync } from './sync.js';

/** How long a replica looks for one that has a copy, and how long the copy may take, ms. */
const SEARCH_MS = 5_000;
const COPY_MS = 60_000;

const POLL_MS = 5;

const ALL_VERSIONS = { maxAgeMs: Infinity };

/** Copies the store from another replica. Also resolves if none has a copy, and at a deadline. Never rejects. */
export async function awaitFirstCopy(node: GwyhNode, sync: Sync, replicas: ReplicaSet, logger: Log): Promise<void> {
  // The application learns of a failed start from its own call.
  if (!node.isRunning) await node.start().catch(() => undefined);
  const outcome = await search(node, sync, replicas);
  sync.hasCopy = true;
  if (outcome === 'copied' || !node.isRunning) return;
  // Replicas that have started together each have a part.
  for (const id of replicas.peers.keys()) sync.ask(id, ALL_VERSIONS);
  if (outcome === 'first') return;
  if (cacheInternalsOf(node).joinState.isAlone) {
    return logOf(node).log(
      `GwyhKeyvStore has found no other instance within ${SEARCH_MS} ms, and starts empty. If replicas are running, ` +
        'it merges with them when it joins.',
    );
  }
  logger.warn(
    'GWYH_KEYV_COPY_INCOMPLETE',
    `GwyhKeyvStore has stopped waiting for its copy, because a member is silent or the copy took over ${COPY_MS} ms. ` +
      'Until the rest has come, reads can miss state that other replicas hold. Check those members and the network.',
  );
}

async function search(node: GwyhNode, sync: Sync, replicas: ReplicaSet): Promise<'copied' | 'first' | 'overdue'> {
  const startedAt = node.clock.now();
  const deadline = startedAt + COPY_MS;
  const tried = new Set<MemberId>();
  while (node.isRunning && node.clock.now() < deadline) {
    const source = replicas.responsive.find(({ id, hasCopy }) => hasCopy && !tried.has(id));
    // The join drops loaded values.
    if (source !== undefined && !cacheInternalsOf(node).joinState.isAlone) {
      tried.add(source.id);
      const copy = sync.ask(source.id, { ...ALL_VERSIONS, withValues: true });
      if (!(await sync.follow(copy, deadline)) || !(await copy.done)) continue;
      // Each replica must know this one before it serves, or their writes would not wait for it.
      await Promise.all([...sync.meetings.values()].map(meeting => sync.follow(meeting, deadline)));
      return 'copied';
    }
    if (tried.size === 0 && sync.meetings.size === 0 && !expectsMembers(node)) return 'first';
    if (node.clock.now() - startedAt >= SEARCH_MS) break;
    await pause(node, POLL_MS);
  }
  return 'overdue';
}

function expectsMembers(node: GwyhNode): boolean {
  const internals = cacheInternalsOf(node);
  if (!internals.joinState.isAlone) return !internals.wasListConfirmed;
  // On real sockets, the node knows when it is alone in a test.
  const awaitsJoin = (): boolean => node.clock !== udpNetwork || internals.awaitFirstJoin() !== undefined;
  return internals.connectivity!.mayHaveInstances() && awaitsJoin();
}
