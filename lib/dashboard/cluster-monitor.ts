import {
  GwyhInspector,
  type GwyhNode,
  GwyhUnsupportedError,
  isVisitor,
  type MemberInfo,
  type NodeStatus,
} from '../runtime/index.js';
import type { MemberView, Snapshot } from './snapshot.js';

/** Time between status requests to one member: at least a second, and at most 50 a second in all. */
const MIN_POLL_MS = 1_000;
const POLL_MS_PER_MEMBER = 20;
const MAX_IN_FLIGHT = 64;
const STATUS_TIMEOUT_MS = 3_000;
const RATE_WINDOW_MS = 6_000;
const SHOW_DEPARTED_MS = { left: 30_000, down: 600_000 };
const MAX_DEPARTED = 200;

/**
 * Returns a member's buttons by label. Text that an action returns is shown on the page.
 *
 * @publicApi
 */
export type DashboardActions = (
  memberId: string,
) => Readonly<Record<string, () => string | void | Promise<string | void>>>;

type Member = Pick<MemberInfo, 'id' | 'address' | 'zone' | 'tags' | 'state'>;

interface Entry {
  member: Member;
  readonly knownSince: number;
  askedAt: number;
  answeredAt?: number;
  /** Set while the member is down or has left. */
  shownUntil?: number;
  /** Statuses within the rate window, oldest first. */
  samples: NodeStatus[];
  problem?: MemberView['problem'];
  arrival?: MemberView['arrival'];
}

/** Collects the members' statuses. It has no timer, so it sends nothing unless a page asks for snapshots. */
export class ClusterMonitor {
  private readonly entries = new Map<string, Entry>();
  private readonly inFlight = new Set<Entry>();
  private readonly inspector: GwyhInspector;
  private readonly removeListeners: (() => void)[];
  private latestProbe: { probeId: string; probeOrigin: string; targets: ReadonlySet<string> } | undefined;
  /** Where others reach this node. The bound address may be 0.0.0.0. */
  private ownAddress: string | undefined;

  constructor(
    private readonly node: GwyhNode,
    private readonly actions: DashboardActions,
  ) {
    this.inspector = new GwyhInspector(node, { timeoutMs: STATUS_TIMEOUT_MS });
    this.removeListeners = (['down', 'left'] as const).map(state =>
      node.on(state, member => {
        this.track({ ...member, state }).shownUntil = performance.now() + SHOW_DEPARTED_MS[state];
        this.forgetDeparted();
      }),
    );
  }

  /** Returns what is known, and requests the statuses that are due. */
  snapshot(): Snapshot {
    const { node } = this;
    const self: Member = {
      id: node.id,
      address: this.ownAddress ?? node.toJSON().address ?? '',
      zone: node.zone,
      tags: node.tags,
      state: 'up',
    };
    const live = [self, ...node.members()].map(member => this.track(member));
    this.forgetDeparted();
    const dueBefore = performance.now() - Math.max(MIN_POLL_MS, POLL_MS_PER_MEMBER * live.length);
    const due = live.filter(
      entry => entry.askedAt <= dueBefore && entry.problem !== 'older version' && !this.inFlight.has(entry),
    );
    due.sort((a, b) => a.askedAt - b.askedAt);
    for (const entry of due.slice(0, MAX_IN_FLIGHT - this.inFlight.size)) void this.poll(entry);
    return {
      cluster: node.cluster,
      isConnected: node.isReady,
      members: [...this.entries.values()].map(entry => this.describe(entry)),
      probeOrigin: this.latestProbe?.probeOrigin,
    };
  }

  async probe(probeOrigin: string): Promise<void> {
    const targets = new Set([this.node, ...this.node.members()].map(({ id }) => id));
    this.latestProbe = { probeOrigin, targets, probeId: await this.inspector.probe(probeOrigin) };
    for (const entry of this.entries.values()) entry.arrival = undefined;
  }

  stop(): void {
    for (const remove of this.removeListeners) remove();
  }

  private track(member: Member): Entry {
    const entry = this.entries.get(member.id) ?? {
      member,
      knownSince: performance.now(),
      askedAt: -Number.MAX_VALUE,
      samples: [],
    };
    this.entries.set(member.id, entry);
    return Object.assign(entry, { member, shownUntil: undefined });
  }

  private forgetDeparted(): void {
    const entries = [...this.entries.values()];
    const live = entries.filter(({ shownUntil }) => shownUntil === undefined);
    let kept = 0;
    for (const { member, shownUntil, answeredAt = Infinity } of entries.toReversed()) {
      if (shownUntil === undefined) continue;
      // Replicas may share a name, so only a newcomer counts as a restart.
      const isReplaced = live.some(
        ({ member: other, knownSince }) =>
          other.address === member.address || (knownSince > answeredAt && nameOf(other) === nameOf(member)),
      );
      const hasExpired = performance.now() > shownUntil && Object.keys(this.actions(member.id)).length === 0;
      if (isReplaced || hasExpired || isVisitor(member) || ++kept > MAX_DEPARTED) this.entries.delete(member.id);
    }
  }

  private async poll(entry: Entry): Promise<void> {
    entry.askedAt = performance.now();
    this.inFlight.add(entry);
    try {
      const status = await this.inspector.status(entry.member.id);
      const windowMs = Math.max(RATE_WINDOW_MS, 2 * POLL_MS_PER_MEMBER * this.entries.size);
      entry.samples = [...entry.samples.filter(({ uptimeMs }) => status.uptimeMs - uptimeMs <= windowMs), status];
      entry.arrival ??= status.probes.find(({ id }) => id === this.latestProbe?.probeId);
      this.ownAddress ??= status.links.find(({ id }) => id === this.node.id)?.address;
      entry.problem = undefined;
      entry.answeredAt = performance.now();
    } catch (error) {
      entry.samples = [];
      entry.problem = error instanceof GwyhUnsupportedError ? 'older version' : 'no answer';
    } finally {
      this.inFlight.delete(entry);
    }
  }

  private describe({ member, samples, problem, arrival, shownUntil }: Entry): MemberView {
    const { id, address, zone, tags, state } = member;
    const view = {
      id,
      name: nameOf(member),
      address,
      zone,
      tags,
      state,
      isVisitor: isVisitor(member),
      isProbeTarget: this.latestProbe?.targets.has(id) ?? false,
      arrival,
      links: [],
      actions: Object.keys(this.actions(id)),
    };
    const [first, last] = [samples[0], samples.at(-1)];
    if (shownUntil !== undefined) return view;
    if (last === undefined) return { ...view, problem };
    const seconds = (last.uptimeMs - first.uptimeMs) / 1_000;
    const rate = (name: string): number | undefined =>
      seconds > 0 ? (last.metrics[name] - first.metrics[name]) / seconds : undefined;
    return {
      ...view,
      sentPerSecond: rate('broadcastsSent'),
      receivedPerSecond: rate('broadcastsDelivered'),
      missed: last.metrics.missed,
      links: last.links.map(({ id, roundTripMs, lossShare }) => ({ id, roundTripMs, lossShare })),
    };
  }
}

function nameOf({ tags, address }: Member): string {
  return tags.name || address.replace(/:6969$/, '');
}
