import { SLOW_PROBE_MS } from '../../../../lib/engine/overlay/exploration.js';
import { NEARNESS_WINDOW_MS } from '../../../../lib/engine/congestion/round-trip.js';
import { REKEY_AFTER_MS } from '../../../../lib/engine/crypto/session-limits.js';
import { describe, expect, it } from 'vitest';
import type { Endpoint } from '../../../../lib/engine/base/endpoint.js';
import { REVIEW_SAMPLES } from '../../../../lib/engine/overlay/feed-review.js';
import { feedLimit, LINKS_PER_FEED, RING_PLACES, subscriberLimit } from '../../../../lib/engine/peers/link-limits.js';
import { VirtualCluster, type VirtualNode } from '../../../support/engine/virtual-cluster.js';
import { RegionWorld, REGIONS, watchFeeds } from '../../../support/engine/region-world.js';

const NODES = 120;
const SUBSCRIPTIONS = 5;
const MINUTE = 60_000;

const ownZones = (region: number) => `region-${region}`;
const oneZone = () => 'default';

/** How many nodes have so many feeds (the last: or more) in their own region, the ring predecessor left out. */
function nearFeeds(world: RegionWorld): { none: number; one: number; more: number } {
  const counts = { none: 0, one: 0, more: 0 };
  for (const node of world.cluster.nodes) {
    const { near } = world.feedsOf(node);
    counts[near === 0 ? 'none' : near === 1 ? 'one' : 'more']++;
  }
  return counts;
}

const mostLinks = (nodes: readonly VirtualNode[]) => Math.max(...nodes.map(node => node.engine.links.length));

const sessionsPerNode = (world: RegionWorld) =>
  world.cluster.nodes.reduce((sum, node) => sum + node.engine.metrics().sessions!, 0) / NODES;

describe('120 nodes in eight regions that are zones', () => {
  const world = new RegionWorld(NODES, ownZones);
  const { cluster } = world;

  it('have two feeds in their own region within seconds', () => {
    cluster.advance(5_000);
    expect(nearFeeds(world)).toEqual({ none: 0, one: 0, more: NODES });
  });

  it('have far feeds as well', () => {
    for (const node of cluster.nodes) {
      expect(node.engine.peers.feedCount).toBe(SUBSCRIPTIONS);
      expect(world.feedsOf(node).far).toBeGreaterThanOrEqual(1);
    }
  });

  it('change no feed in five minutes, at 5 % jitter', () => {
    const changes = watchFeeds(cluster, 500);
    cluster.advance(5 * MINUTE);
    expect(changes()).toBe(0);
  });

  it('receive the broadcasts of every node over near and far links', () => {
    const heard = () => cluster.nodes.reduce((sum, node) => sum + node.arrivals.length, 0);
    for (const node of cluster.nodes) node.broadcast(Uint8Array.of(1));
    cluster.advance(2_000);
    expect(heard()).toBe(NODES * (NODES - 1));
  });

  it('replace a near feed whose member moves far away', () => {
    const node = cluster.nodes.find(each => world.feedsOf(each).near === 2)!;
    const isNear = ({ endpoint }: { endpoint: Endpoint }) => world.regionAt(endpoint) === world.regionAt(node.endpoint);
    const feed = node.engine.links.find(link => link.roles.isFeed && !link.roles.isRingFeed && isNear(link))!;
    world.move(
      cluster.nodes.find(({ id }) => id === feed.id)!,
      (world.regionAt(node.endpoint) + 5) % REGIONS,
    );
    expect(world.feedsOf(node).near).toBe(1);
    // Two windows until the round trips from before are forgotten, and one probe until that is looked at. A window ends
    // with a sample, and the side of a link that answers the heartbeats takes one only when it rekeys.
    cluster.advance(2 * (NEARNESS_WINDOW_MS + REKEY_AFTER_MS) + SLOW_PROBE_MS);
    expect(world.feedsOf(node).near).toBe(2);
  });

  it('never have more than four links for each feed wanted', () => {
    expect(mostLinks(cluster.nodes)).toBeLessThanOrEqual(LINKS_PER_FEED * SUBSCRIPTIONS);
  });
});

describe('120 nodes in eight regions that share one zone name', () => {
  const world = new RegionWorld(NODES, oneZone);
  const { cluster } = world;

  it('start with feeds in any region', () => {
    cluster.advance(400);
    expect(nearFeeds(world).more).toBeLessThan(NODES / 4);
  });

  it('find near ones within three minutes', () => {
    cluster.advance(3 * MINUTE);
    const { none, more } = nearFeeds(world);
    console.log(`${more} of ${NODES} found two near feeds, ${none} found none`);
    expect(none).toBe(0);
    expect(more).toBeGreaterThanOrEqual(0.95 * NODES);
  });

  it('keep far feeds', () => {
    for (const node of cluster.nodes) expect(world.feedsOf(node).far).toBeGreaterThanOrEqual(1);
  });

  it('hold few sessions while they explore', () => {
    const sessions = sessionsPerNode(world);
    console.log(`${sessions.toFixed(1)} sessions a homie`);
    expect(sessions).toBeLessThan(3 * LINKS_PER_FEED * SUBSCRIPTIONS);
  });

  it('hardly change feeds once they found them', () => {
    const changes = watchFeeds(cluster, 500);
    cluster.advance(5 * MINUTE);
    console.log(`${changes()} changes of feeds in five minutes`);
    expect(changes()).toBeLessThanOrEqual(NODES / 20);
  });
});

describe('a node that is near all others, which are far from each other', () => {
  let address = '';
  const cluster = new VirtualCluster({
    seed: 5,
    checkEvery: 1_000,
    conditions: (from, to) => ({ latencyMs: from.address === address || to.address === address ? 1 : 40, jitterMs: 1 }),
    engine: { strategy: 'nearest', heartbeat: { intervalMs: 5_000, missed: 3 } },
  });
  const nodes = 80;
  for (let i = 0; i < nodes; i++) cluster.add();
  cluster.introduceAll();
  const hub = cluster.nodes[5]!;
  const { engine } = hub;
  address = hub.endpoint.address;

  it('has many subscribers, and no more links than four for each feed it wants', () => {
    let most = 0;
    for (let second = 0; second < 180; second++) {
      cluster.advance(1_000);
      most = Math.max(most, mostLinks(cluster.nodes));
    }
    console.log(`${engine.links.length} links of the one, ${most} at most of all`);
    expect(engine.peers.subscriberCount).toBeGreaterThanOrEqual(subscriberLimit(SUBSCRIPTIONS) - RING_PLACES);
    expect(most).toBeLessThanOrEqual(LINKS_PER_FEED * SUBSCRIPTIONS);
  });

  it('keeps its successor on the ring', () => {
    const { members } = engine;
    const successor = members.find(member => member.id > hub.id) ?? members[0]!;
    expect(engine.peer(successor.id)?.roles).toMatchObject({ isSubscriber: true, isRingSubscriber: true });
  });

  it('leaves all others with as many feeds as they want', () => {
    for (const node of cluster.nodes) {
      const feeds = node.engine.peers.feedCount;
      // Who is being refused at this moment has one less, for as long as the next one takes.
      expect(feeds).toBeGreaterThanOrEqual(SUBSCRIPTIONS - 1);
      expect(feeds).toBeLessThanOrEqual(feedLimit(SUBSCRIPTIONS));
    }
  });

  it('gets occasional retries from the nodes that it refused, which keep their other feeds', () => {
    const changes = watchFeeds(cluster, 50);
    const otherChanges = watchFeeds(cluster, 50, hub);
    cluster.advance(5 * MINUTE);
    console.log(`asked ${changes() - otherChanges()} times in five minutes, and ${otherChanges()} others`);
    expect(changes() - otherChanges()).toBeLessThan(3 * nodes);
    expect(otherChanges()).toBeLessThan(nodes / 10);
  });
});

describe('a far feed that delivers every segment last', () => {
  it('is replaced within minutes by all of its subscribers', () => {
    const world = new RegionWorld(40, ownZones);
    const { cluster } = world;
    const slow = cluster.nodes[3]!;
    world.slow = slow;
    cluster.advance(10_000);
    const choosers = () =>
      cluster.nodes.filter(node => {
        const link = node.engine.peer(slow.id);
        return link?.roles.isFeed && !link.roles.isRingFeed && link.timeliness.samples >= REVIEW_SAMPLES;
      });
    const send = (messages: number) => {
      for (let i = 0; i < messages; i++) {
        cluster.nodes[(7 * i) % cluster.nodes.length]!.broadcast(Uint8Array.of(1));
        cluster.advance(750);
      }
    };
    send(150);
    expect(choosers().length).toBeGreaterThan(0);
    send(350);
    expect(choosers()).toEqual([]);
    for (const node of cluster.nodes) expect(node.engine.peers.feedCount).toBe(SUBSCRIPTIONS);
  });
});
