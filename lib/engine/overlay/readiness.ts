import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { Seeds } from '../membership/seeds.js';
import type { PeerTable } from '../peers/peer-table.js';

/**
 * How long a node with a feed and a subscriber waits for links to ready nodes, ms. Higher values delay startup; lower
 * ones let nodes that start together far from the rest mistake themselves for the cluster.
 */
export const READY_TIMEOUT_MS = 5_000;

/** Whether this node can exchange broadcasts with the cluster. See "Readiness" in docs/internals/protocol/links.md. */
export class Readiness {
  isReady = false;
  wasEverReady = false;
  /** Since when the node has had a feed and a subscriber, or Infinity. */
  linkedSince = Infinity;
  private readonly timer = new Timer(now => this.update(now));

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly seeds: Seeds,
    private readonly onChange: (now: number) => void,
  ) {}

  /** A link came or went, or a peer became ready. */
  update(now: number): void {
    const isReady = this.evaluate(now);
    if (isReady === this.isReady) return;
    this.isReady = isReady;
    this.wasEverReady ||= isReady;
    this.onChange(now);
  }

  private get isLinked(): boolean {
    return this.peers.feedCount > 0 && (this.context.options.isObserver || this.peers.subscriberCount > 0);
  }

  private evaluate(now: number): boolean {
    if (!this.isLinked) {
      this.linkedSince = Infinity;
      this.context.timers.cancel(this.timer);
      return false;
    }
    if (this.isReady) return true;
    this.linkedSince = Math.min(this.linkedSince, now);
    const deadline = this.linkedSince + READY_TIMEOUT_MS;
    const answers = this.seeds.answersUntil(now);
    const isNobodyReady = now >= answers && !this.peers.all().some(({ roles }) => roles.isReady);
    if (now >= deadline || this.hasReadyLinks() || isNobodyReady) return true;
    this.context.timers.set(this.timer, now < answers ? Math.min(answers, deadline) : deadline);
    return false;
  }

  private hasReadyLinks(): boolean {
    const { links } = this.peers;
    const hears = links.some(({ roles }) => roles.isReady && roles.isFeedActive);
    if (this.context.options.isObserver) return hears;
    return hears && links.some(({ roles }) => roles.isReady && roles.isSubscriber);
  }
}
