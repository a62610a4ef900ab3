import type { GwyhNode, NodeId } from '../../index.js';
import { cacheInternalsOf, findAffine, hashOf } from '../../runtime/internal.js';
import { STATUS_NAMESPACE } from '../../shared/index.js';
import type { Count, Hit } from './count.js';
import { CountTable } from './count-table.js';
import { MAX_WAIT_MS, type OwnReplica, Peer, sleep, type State } from './peer.js';

/** How many replicas keep each count, beside those that are new, leaving or silent. */
export const COPIES = 2;

/**
 * So many hits before the limit, and the block, are copied at once, and in a burst the copy confirms them. A small limit
 * then survives its decider's pause.
 */
export const URGENT_HITS = 16;

/** Other work runs after a rebalancing has handled this many counts. */
const COUNTS_PER_TURN = 1_000;

/** Of a key's holders, the first with the highest rank decides. */
const RANKS = { absent: 0, new: 1, returning: 2, deciding: 3, leaving: 3 };

const isStaying = (state: State): boolean => state !== 'absent' && state !== 'leaving';

/**
 * This replica and its peers. Knows which of them hold a key, by rendezvous hashing, and which one decides.
 * A replica takes a key over with the message that brings its predecessor's last hits, so the two never decide together.
 */
export class Replicas implements OwnReplica {
  readonly table: CountTable;
  readonly internals: ReturnType<typeof cacheInternalsOf>;
  readonly id: NodeId;
  readonly seed: number;
  readonly isSilent = false;
  readonly peers = new Map<NodeId, Peer>();
  state: State = 'new';
  stateVersion = 0;
  /** Resolves once a replica is known to have its counts. */
  readonly hasDecider = Promise.withResolvers<void>();
  /** Pending while this replica collects the last hits of the keys that it takes over. */
  takeover: Promise<unknown> | undefined;
  /** The counts that a rebalancing has yet to check. */
  unbalanced: IteratorObject<Count> | undefined;
  private isJoining = false;

  /** @param name is advertised by the service's replicas. */
  constructor(
    readonly node: GwyhNode,
    readonly name: string,
  ) {
    this.table = new CountTable(node);
    this.id = node.id;
    this.seed = hashOf(node.id);
    this.internals = cacheInternalsOf(node);
    this.internals.watchServers(STATUS_NAMESPACE, name, (id, serves) => (serves ? this.peerOf(id) : this.remove(id)));
    this.internals.onEnd(() => void this.leave());
    node.on('ready', () => void this.join());
    if (node.isReady) void this.join();
  }

  peerOf(id: NodeId): Peer {
    return this.peers.getOrInsertComputed(id, () => new Peer(id, this));
  }

  /** Undefined if this replica decides, also because no holder answers. */
  deciderOf(key: string, skipped: readonly NodeId[] = []): Peer | undefined {
    const holders = this.holdersOf(key).filter(({ id, isSilent }) => !isSilent && !skipped.includes(id));
    const [decider] = holders.sort((a, b) => RANKS[b.state] - RANKS[a.state]);
    return decider instanceof Peer ? decider : undefined;
  }

  /** Sends a new hit to the count's holders, and all hits to those that lack the count. */
  share(count: Count, hit?: Hit): void {
    // A replica that has had nobody to ask knows more than those that will join it.
    if (this.state === 'new' && this.peers.size === 0) this.setState(this, 'returning');
    const holders = [...new Set([...this.holdersOf(count.key), ...this.farDecidersOf(count.key)])];
    // A test whose network stands still may go on with any replica.
    const { isNetworkPaused } = this.internals;
    const isUrgent = hit !== undefined && (count.size + URGENT_HITS > count.limit || isNetworkPaused);
    for (const peer of isNetworkPaused ? this.peers.values() : holders) {
      if (!(peer instanceof Peer) || !isStaying(peer.state)) continue;
      const from: Hit | undefined = count.holders?.includes(peer) ? hit : [count.usedAt, 0];
      // A link that is slower than the flow of new callers gets only some of them.
      if (from !== undefined && peer.unsent.size <= 2 * this.table.counts.size) peer.copy(count, from, isUrgent);
    }
    count.holders = holders;
  }

  /** Lets the others decide until this replica has what they know. */
  async join(): Promise<void> {
    if (this.isJoining) return;
    this.isJoining = true;
    if (this.state === 'deciding') this.setState(this, 'returning');
    await this.node.findMembers(this.name, { namespace: STATUS_NAMESPACE }).catch(() => undefined);
    await this.syncAll();
    if (!isStaying(this.state)) return;
    this.setState(this, 'deciding');
    this.takeover = this.internals.unlessPaused(Promise.race([this.syncAll(), sleep(this.node, MAX_WAIT_MS / 2)]));
    await this.takeover;
    this.takeover = undefined;
    this.isJoining = false;
  }

  setState(replica: Peer | this, state: State, version = replica.stateVersion + 1): void {
    const haveHoldersChanged = isStaying(state) !== isStaying(replica.state);
    replica.state = state;
    replica.stateVersion = version;
    if (state === 'deciding') this.hasDecider.resolve();
    if (haveHoldersChanged) void this.rebalance();
  }

  /** What a failed peer has not confirmed may be lost, so it gets all its counts again if it returns. */
  replace({ id }: Peer): void {
    this.remove(id);
    if (!this.node.isClosed && this.node.members().some(member => member.id === id)) this.peerOf(id).isSilent = true;
  }

  private remove(id: NodeId): void {
    const peer = this.peers.get(id);
    if (this.peers.delete(id)) this.setState(peer!, 'absent');
  }

  /** In the order of their hashes. Without the rule for silent ones, each replica far from all would count by itself. */
  holdersOf(key: string): (Peer | this)[] {
    const others = [this, ...this.peers.values()].filter(({ state }) => state !== 'absent');
    const holders = [];
    for (let copies = 0; copies < COPIES && others.length > 0;) {
      const [holder] = others.splice(others.indexOf(findAffine(others, key)!), 1);
      holders.push(holder);
      if ((holder.state === 'deciding' || holder.state === 'returning') && !holder.isSilent) copies++;
    }
    return holders;
  }

  /** A zone that is too far away to wait for has a decider of its own, which needs the hits from here too. */
  private farDecidersOf(key: string): Peer[] {
    const far = this.peers.values().filter(({ path, state }) => path.roundTripMs > MAX_WAIT_MS && isStaying(state));
    return Array.from(Map.groupBy(far, ({ path }) => path.zone).values(), peers => findAffine(peers, key)!);
  }

  /** A closing node waits for its open requests, so this leaves no pause between them. */
  private async leave(): Promise<void> {
    this.setState(this, this.state === 'deciding' ? 'leaving' : 'absent');
    // The replies may tell of others that leave too.
    await this.syncAll();
    await this.syncAll();
    this.setState(this, 'absent');
    await this.syncAll();
  }

  private syncAll(): Promise<unknown> {
    return Promise.all([...this.peers.values()].filter(peer => !peer.isSilent).map(peer => peer.sync()));
  }

  /** Copies each count to the replicas that have become its holders. A further change restarts it. */
  private async rebalance(): Promise<void> {
    const counts = this.table.counts.values();
    for (this.unbalanced = counts; this.unbalanced === counts; await sleep(this.node, 0)) {
      const slice = counts.take(COUNTS_PER_TURN).toArray();
      for (const count of slice) this.share(count);
      if (slice.length < COUNTS_PER_TURN) this.unbalanced = undefined;
    }
  }
}
