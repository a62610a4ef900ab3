import type { GwyhNode, NodeId, RequestHandler } from '../../index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import { STATUS_NAMESPACE } from '../../shared/index.js';
import { type Attempt, BEFORE_ALL_HITS, type Verdict } from './count.js';
import { type Answer, type Call } from './peer.js';
import { Replicas } from './replicas.js';

/** Replicas whose views differ pass a request on at most this often. */
const MAX_REDIRECTS = 8;

/** Has each request counted by the replica that decides for its key, and decides for this replica's keys. */
export class SharedCounts {
  readonly replicas: Replicas;
  private lastHitId: number;

  constructor(node: GwyhNode, name: string) {
    // Node ids are random, so each replica numbers its hits in a range of its own.
    this.lastHitId = Number.parseInt(node.id.slice(-12), 16);
    this.replicas = new Replicas(node, name);
    const serve: RequestHandler = ({ from, payload }) =>
      this.replicas.peerOf(from.id).serve(payload, (call, age) => this.answer(call, age, from.id));
    // A node that drains refuses requests for an advertised name, but a replica works until it leaves.
    cacheInternalsOf(node).serveReserved(name, serve, { namespace: STATUS_NAMESPACE, listWhileDraining: true });
    cacheInternalsOf(node).serveReserved(`${name}:sync`, serve, { namespace: STATUS_NAMESPACE, advertise: false });
  }

  async count(key: string, ttl: number, limit: number, blockDuration: number): Promise<Verdict> {
    const { replicas } = this;
    const { node, table } = replicas;
    const attempt: Attempt = [++this.lastHitId, ttl, limit, blockDuration];
    if (blockDuration > 0 && (table.counts.get(key)?.blockEnd ?? 0) > table.now) return this.decide(key, attempt);
    // After a pause, the socket may hold the news that others have decided in this replica's place.
    if (!replicas.deciderOf(key)) await (replicas.takeover ?? cacheInternalsOf(node).whenInputHandled(true));
    let peer = replicas.deciderOf(key);
    const skipped = [...replicas.peers.values()].filter(({ isSilent }) => isSilent).map(({ id }) => id);
    // If the decider has crashed, the request is counted here, and must find the caller's block.
    const fetchCopy = (): void => void replicas.deciderOf(key, [peer!.id])?.call(['copy', key]);
    for (let i = 0; peer !== undefined && i <= MAX_REDIRECTS; i++) {
      const answer = await cacheInternalsOf(node).unlessPaused(peer.call(['count', key, attempt, skipped], fetchCopy));
      if (typeof answer === 'object') return answer;
      if (answer === undefined && !peer.isRemoved) break;
      if (answer === undefined) skipped.push(peer.id);
      await replicas.takeover;
      peer = answer && answer !== node.id ? replicas.peerOf(answer as NodeId) : replicas.deciderOf(key, skipped);
    }
    return this.decide(key, attempt);
  }

  async reset(key: string): Promise<void> {
    const { node, table, peers } = this.replicas;
    // The second round clears the copies that were on their way during the first.
    for (let round = 0; round < 2; round++) {
      table.update(key, count => count.clear());
      await cacheInternalsOf(node).unlessPaused(Promise.all(peers.values().map(peer => peer.call(['reset', key]))));
    }
  }

  private async answer(call: Call, age: number, from: NodeId): Promise<Answer> {
    const { replicas } = this;
    if (call[0] === 'reset') replicas.table.update(call[1], count => count.clear());
    if (call[0] === 'copy')
      replicas.table.update(call[1], count => replicas.peers.get(from)?.copy(count, BEFORE_ALL_HITS));
    if (call[0] === 'rejoin') void replicas.join();
    if (call[0] !== 'count') return true;
    // If its sender still waits, it asks again.
    if (age === Infinity) return replicas.node.id;
    const [, key, [id, ttl, ...rest], skipped] = call;
    if (replicas.takeover !== undefined) await replicas.takeover;
    // A hit that a pause has held up expires as it would have.
    return replicas.deciderOf(key, skipped)?.id ?? this.decide(key, [id, ttl - Math.max(age, 0), ...rest], from);
  }

  private decide(key: string, attempt: Attempt, asker?: NodeId): Verdict {
    return this.replicas.table.update(key, (count, now) => {
      const [verdict, hit] = count.decide(attempt, now);
      if (hit !== undefined) this.replicas.share(count, hit);
      // The reply carries the block without its hits, so that the asker refuses this caller by itself.
      if (count.blockEnd > 0 && asker !== undefined) this.replicas.peers.get(asker)?.copy(count, [Infinity, 0]);
      return verdict;
    });
  }
}
