import { beforeEach, describe, expect, it } from 'vitest';
import { GwyhHealthIndicator } from '../../../../lib/nest/module/gwyh.health.js';
import { GwyhServer } from '../../../../lib/nest/server/gwyh.server.js';
import { Peer } from '../peer.js';

describe('GwyhHealthIndicator', () => {
  let peer: Peer;
  let node;
  let server: GwyhServer;
  let indicator: GwyhHealthIndicator;

  beforeEach(async () => {
    ({ peer, node } = await Peer.start());
    server = new GwyhServer(node);
    indicator = new GwyhHealthIndicator(node, server);
  });

  const listen = () => new Promise(resolve => server.listen(resolve));

  it('is down, and says why, before events are taken and when the application closes', async () => {
    expect(indicator.check()).toMatchObject({ status: 'down', reason: expect.stringContaining('not listening') });
    expect(indicator.check()).toMatchObject({ id: node.id, zone: node.zone });
    await listen();
    expect(indicator.check().status).toBe('up');
    await server.close();
    expect(indicator.check()).toMatchObject({ status: 'down', ready: false });
  });

  it('is up as the only node, unless links are required', async () => {
    await listen();
    expect(indicator.check()).toMatchObject({ status: 'up', ready: false, address: `${node.address.address}:6969` });
    expect(indicator.check({ requireReady: true })).toMatchObject({
      status: 'down',
      reason: 'not connected to any other node',
    });
    peer.pass();
    expect(indicator.check({ requireReady: true })).toMatchObject({ status: 'up', ready: true });
  });

  it('is down when somebody closed the node', async () => {
    await listen();
    await peer.until(node.close());
    expect(indicator.check()).toMatchObject({ status: 'down', reason: 'the node was closed' });
  });

  it('counts members and links', async () => {
    await listen();
    peer.pass();
    expect(indicator.check()).toMatchObject({ members: 1, feeds: 1, subscribers: 1 });
  });

  it('answers terminus under its key', async () => {
    expect(indicator.isHealthy('gossip').gossip.status).toBe('down');
    await listen();
    expect(indicator.isHealthy('gossip')).toMatchObject({ gossip: { status: 'up' } });
  });
});
