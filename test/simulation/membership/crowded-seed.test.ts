import { describe, expect, it } from 'vitest';
import { LINKS_PER_FEED } from '../../../lib/engine/peers/link-limits.js';
import { RegionWorld } from '../../support/engine/region-world.js';

const SUBSCRIPTIONS = 5;

describe('a seed through which 120 nodes join at once', () => {
  it('has no more links than four for each feed it wants, at any time, and they all find feeds', () => {
    const world = new RegionWorld(120, region => `region-${region}`, {}, false);
    const { cluster } = world;
    let most = 0;
    for (let step = 0; step < 200; step++) {
      cluster.advance(100);
      most = Math.max(most, ...cluster.nodes.map(node => node.engine.links.length));
    }
    expect(most).toBeLessThanOrEqual(LINKS_PER_FEED * SUBSCRIPTIONS);
    expect(cluster.isJoined).toBe(true);
    expect(Math.min(...cluster.nodes.map(node => node.engine.peers.feedCount))).toBeGreaterThanOrEqual(
      SUBSCRIPTIONS - 1,
    );
  });
});
