import type { GwyhNode, NodeId, RequestHandler } from '../../index.js';
import { STATUS_NAMESPACE } from '../../shared/index.js';
import { AFTER_ALL_HITS, type Attempt, TIMEOUT_MS, type Verdict } from './count.js';
import { type Answer, type Call, MAX_WAIT_MS, type Ruling, sleep } from './peer.js';
import { COPIES, Replicas, URGENT_HITS } from './replicas.js';

/** Replicas whose views differ pass a request on at most this often. The pauses in between add up to about 100 ms. */
const MAX_REDIRECTS = 8;

const endOfTurn = ({ clock }: GwyhNode): Promise<void> => new Promise(resolve => clock.endOfTurn(resolve));

/** Has each request counted by the replica that decides for its key, and decides for this replica's keys. */
export class SharedCounts {
  readonly replicas: Replicas;
  private lastHitId: number;
  /** Until then, a replica that has given up on this one may still ask the copies. */
  private avoidedUntil = 0;

  constructor(node: GwyhNode, name: string) {
    // Node ids are random, so each replica numbers its hits in a range of its own.
    this.lastHitId = Number.parseInt(node.id.slice(-12), 16);
    this.replicas = new Replicas(node, name);
    const serve: RequestHandler = request =>
      this.replicas.peerOf(request.from.id).serve(request, this.answer.bind(this));
    // A node that drains refuses requests for an advertised name, but a replica works until it leaves.
    this.replicas.internals.serveReserved(name, serve, { namespace: STATUS_NAMESPACE, listWhileDraining: true });
    this.replicas.internals.serveReserved(`${name}:sync`, serve, { namespace: STATUS_NAMESPACE, advertise: false });
  }

  /**
   * A decider cannot know whether an asker has just given up on it, and turned to the copy. So the copy confirms the last
   * hits of a burst. All of them then pass one replica, whichever of the two stalls.
   */
  async count(key: string, ttl: number, limit: number, blockDuration: number): Promise<Verdict> {
    const { node, internals, table, peers } = this.replicas;
    const id = ++this.lastHitId;
    const arrivedAt = table.now;
    const attempt: Attempt = [arrivedAt, id, ttl, limit, blockDuration];
    if (blockDuration > 0 && (table.counts.get(key)?.blockEnd ?? 0) > arrivedAt) return this.decide(key, attempt)[0];
    const [[verdict, isContested], decider] = await this.ask(key, attempt, []);
    // A decider that was late may have been given up on, even if this request is the first of its burst.
    const isInDoubt = isContested || table.now - arrivedAt > MAX_WAIT_MS / 2;
    if (verdict.totalHits + URGENT_HITS <= limit) return verdict;
    // The copy must leave before the response does, because a crash may follow at once.
    if (decider === node.id && peers.size > 0) await internals.unlessPaused(endOfTurn(node));
    if (verdict.isBlocked || !isInDoubt) return verdict;
    // The first holder never confirms. Two replicas that confirm for each other could refuse everything.
    const passed = [decider, this.replicas.holdersOf(key)[0]?.id ?? decider];
    // Without a block, because one that later requests have caused may arrive there before this hit.
    const [[confirmation]] = await this.ask(key, [arrivedAt, id, ttl, limit, 0], passed);
    return confirmation.isBlocked ? confirmation : verdict;
  }

  async reset(key: string): Promise<void> {
    const { internals, table, peers } = this.replicas;
    // The second round clears the copies that were on their way during the first.
    for (const isRepeat of [false, true]) {
      table.update(key, count => count.clear());
      const asked = peers.values().filter(peer => !(isRepeat && peer.isSilent));
      await internals.unlessPaused(Promise.all(asked.map(peer => peer.call(['reset', key]))));
    }
  }

  /** Asks the key's first holder that is not `passed`, and the next if that one fails. Counts here if both fail. */
  private async ask(key: string, attempt: Attempt, passed: NodeId[]): Promise<[Ruling, decider: NodeId]> {
    const { replicas } = this;
    const { node, internals } = replicas;
    // After a pause, the socket may hold the news that others have decided in this replica's place.
    if (!replicas.deciderOf(key, passed)) await (replicas.takeover ?? internals.whenInputHandled(true));
    let peer = replicas.deciderOf(key, passed);
    let failed: NodeId[] = [];
    for (let i = 0; peer !== undefined && i <= MAX_REDIRECTS && failed.length < COPIES; i++) {
      const skipped = [...passed, ...failed, ...replicas.holdersOf(key).flatMap(h => (h.isSilent ? [h.id] : []))];
      const answer = await internals.unlessPaused(peer.call(['count', key, attempt, skipped]));
      if (typeof answer === 'object') return [answer, peer.id];
      // One that has answered since its failure is asked again.
      if (answer === undefined) failed = [...failed.filter(id => replicas.peers.get(id)?.isSilent !== false), peer.id];
      // Two replicas point at each other while the message that hands the key over is late.
      await (i === 0 ? replicas.takeover : internals.unlessPaused(sleep(node, 3 * i)).then(() => replicas.takeover));
      const isRedirect = typeof answer === 'string' && answer !== node.id;
      peer = isRedirect ? replicas.peerOf(answer) : replicas.deciderOf(key, [...passed, ...failed]);
    }
    return [this.decide(key, attempt), node.id];
  }

  private async answer(call: Call, age: number, shift: number, from: NodeId): Promise<Answer> {
    const { replicas } = this;
    if (call[0] === 'reset') replicas.table.update(call[1], count => count.clear());
    if (call[0] === 'rejoin') {
      this.avoidedUntil = replicas.table.now + TIMEOUT_MS;
      void replicas.join();
    }
    if (call[0] !== 'count') return true;
    // If its sender still waits, it asks again.
    if (age === Infinity) return replicas.node.id;
    const [, key, [arrivedAt, ...rest], skipped] = call;
    // A `rejoin` may follow this call in the socket. The copy would then have decided meanwhile.
    if (age > MAX_WAIT_MS / 2) await replicas.internals.whenInputHandled(true);
    if (replicas.takeover !== undefined) await replicas.takeover;
    return replicas.deciderOf(key, skipped)?.id ?? this.decide(key, [arrivedAt + shift, ...rest], from, age);
  }

  private decide(key: string, attempt: Attempt, asker?: NodeId, age = 0): Ruling {
    const { table, peers } = this.replicas;
    const usedAt = table.counts.get(key)?.usedAt ?? -Infinity;
    const [verdict, hit] = table.update(key, (count, now) => count.decide(attempt, now, age), attempt[0]);
    const count = table.counts.get(key)!;
    if (hit !== undefined) this.replicas.share(count, hit);
    // The reply carries the block without its hits, so that the asker refuses this caller by itself.
    if (count.blockEnd > 0 && asker !== undefined) peers.get(asker)?.copy(count, AFTER_ALL_HITS);
    return [verdict, count.usedAt - usedAt < MAX_WAIT_MS || count.usedAt < this.avoidedUntil];
  }
}
