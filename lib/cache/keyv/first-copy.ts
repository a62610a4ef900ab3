import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf, logOf, udpNetwork } from '../../runtime/internal.js';
import type { Log } from '../../shared/index.js';
import type { MemberId } from '../base/invalidation.js';
import { pause, SILENCE_MS } from './peer.js';
import type { ReplicaSet } from './replica-set.js';
import type { Exchange, Sync } from './sync.js';

/** How long a replica waits without receiving any of its copy, and how long the copy may take, ms. */
const SEARCH_MS = 5_000;
const COPY_MS = 60_000;

const POLL_MS = 5;

/** A poll counts for no longer, ms. A start that computes cannot hear the others meanwhile. */
const MAX_POLL_MS = 100;

const ALL_VERSIONS = { maxAgeMs: Infinity };

/** Copies the store from another replica. Also resolves if none has a copy, and at a deadline. Never rejects. */
export async function awaitFirstCopy(node: GwyhNode, sync: Sync, replicas: ReplicaSet, logger: Log): Promise<void> {
  // The application learns of a failed start from its own call.
  if (!node.isRunning) await node.start().catch(() => undefined);
  const outcome = await search(node, sync, replicas);
  sync.hasCopy = true;
  if (outcome === 'copied' || !node.isRunning) return;
  // Replicas that have started together each have a part. One that answers late still takes this one for new.
  for (const id of new Set([...replicas.peers.keys(), ...sync.meetings.keys()])) sync.ask(id, ALL_VERSIONS);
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
  const deadline = node.clock.now() + COPY_MS;
  const copies = new Map<MemberId, Exchange>();
  const countReplies = (): number => copies.values().reduce((sum, { replies }) => sum + replies, 0);
  let isCopied = false;
  let silentMs = 0;
  // The node's own wait for its seeds runs on while the process computes.
  let listensUntil = -Infinity;
  while (node.isRunning && silentMs < SEARCH_MS && node.clock.now() < deadline) {
    if (isCopied) {
      // Each replica must know this one before it serves, or their writes would not wait for it.
      await Promise.all([...sync.meetings.values()].map(meeting => sync.follow(meeting, deadline)));
      return 'copied';
    }
    const source = replicas.responsive.find(({ id, hasCopy }) => hasCopy && !copies.has(id));
    const needsSource = copies.size === 0 || silentMs >= SILENCE_MS;
    // The join drops loaded values.
    if (source !== undefined && needsSource && !cacheInternalsOf(node).joinState.isAlone) {
      const copy = sync.ask(source.id, { ...ALL_VERSIONS, withValues: true });
      copies.set(source.id, copy);
      void copy.done.then(isComplete => {
        isCopied ||= isComplete;
      });
      silentMs = 0;
    }
    const before = { at: node.clock.now(), replies: countReplies() };
    if (copies.size + sync.meetings.size === 0 && before.at >= listensUntil && !expectsMembers(node)) return 'first';
    await pause(node, POLL_MS);
    const pollMs = node.clock.now() - before.at;
    if (pollMs >= SILENCE_MS) listensUntil = node.clock.now() + SEARCH_MS / 2;
    silentMs = countReplies() > before.replies ? 0 : silentMs + Math.min(pollMs, MAX_POLL_MS);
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
