import type { EngineOptions } from '../../../../lib/engine/context/engine-options.js';
import { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import { Feeds } from '../../../../lib/engine/overlay/feeds.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { EngineLab, endpointOf, idOf, observerIdOf } from '../../../support/engine/engine-lab.js';

/** The feeds of one node, whose id is 0x80, without handshakes and heartbeats. */
export class FeedsLab extends EngineLab {
  readonly table = new MemberTable();
  readonly feeds: Feeds;
  /** Ids that were dialled. */
  readonly dialled: string[] = [];
  /** Members reported silent, with the start of the silence and the time of the report. */
  readonly silences: { id: string; since: number; now: number }[] = [];
  /** Peers that were sent their roles. */
  readonly told: Peer[] = [];
  /** Peers reported through `linkChanged`. */
  readonly changed: Peer[] = [];

  constructor(options: Partial<EngineOptions>) {
    super(options);
    this.feeds = new Feeds(
      this.context,
      this.peers,
      this.table,
      {
        dial: (_now, _to, expected) => {
          this.dialled.push(expected!);
          return 'started';
        },
      },
      { ping: peer => this.told.push(peer) },
      { silent: (id, since, now) => this.silences.push({ id, since, now }) },
      peer => {
        this.changed.push(peer);
        this.peers.refreshLink(peer);
      },
    );
  }

  /** Members with these numbers are known, from now on. */
  know(now: number, ...numbers: number[]): void {
    for (const number of numbers) {
      const record = { incarnation: 1, state: 'up', endpoint: endpointOf(number), zone: 'here' } as const;
      this.table.merge({ id: idOf(number), ...record }, now);
    }
    this.feeds.membersChanged(now);
  }

  /** An observer that is a member, and has a session. */
  meetObserver(number: number): Peer {
    const id = observerIdOf(number);
    this.table.merge({ id, incarnation: 1, state: 'up', endpoint: endpointOf(number), zone: 'here' }, 0);
    this.feeds.membersChanged(0);
    const peer = this.meet(number, { id });
    this.peers.describe(peer, { isObserver: true, usesBridges: false });
    return peer;
  }

  /** Advances time and accepts all pending subscriptions. */
  settle(until: number): void {
    this.advanceTo(until);
    for (const link of this.peers.links) if (link.roles.isFeed) link.roles.isFeedActive = true;
    this.feeds.peersChanged(until);
    this.advanceTo(until);
  }

  /** Numbers of the feeds, agreed or not. */
  feedNumbers(): number[] {
    const feeds = this.peers.links.filter(link => link.roles.isFeed);
    return feeds.map(({ id }) => Number.parseInt(id.slice(0, 8), 16)).toSorted((a, b) => a - b);
  }
}
