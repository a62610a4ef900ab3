import { expect, it } from 'vitest';
import { LocalHealth } from '../../../../lib/engine/membership/local-health.js';
import { Membership } from '../../../../lib/engine/membership/membership.js';
import { UPDATE_PAUSE_MS } from '../../../../lib/engine/membership/membership-updates.js';
import { VirtualCluster } from '../../../support/engine/virtual-cluster.js';
import { EngineLab, endpointOf, framesTo, idOf } from '../../../support/engine/engine-lab.js';

const NODES = 30;

/** A cluster with preloaded member tables and no seeds. */
function startIntroduced(): VirtualCluster {
  const cluster = new VirtualCluster({ seed: 9 });
  for (let i = 0; i < NODES; i++) cluster.add({ seeds: [] });
  cluster.introduceAll();
  return cluster;
}

it('introduced nodes form a cluster without a seed', () => {
  const cluster = startIntroduced();
  for (const node of cluster.nodes) expect(node.engine.members.length).toBe(NODES - 1);
  cluster.join(5_000);
  cluster.nodes[3]!.broadcast(Uint8Array.of(1));
  cluster.advance(100);
  expect(cluster.nodes.map(node => node.arrivals.length).filter(count => count === 1).length).toBe(NODES - 1);
});

it('an introduction is reported to the host', () => {
  const cluster = startIntroduced();
  cluster.advance(10_000);
  for (const node of cluster.nodes) {
    expect(node.events.filter(event => event.type === 'up').length).toBe(NODES - 1);
  }
});

it('an introduction is not gossiped', () => {
  const lab = new EngineLab();
  const host = {
    membersChanged: () => undefined,
    peerLost: () => undefined,
    memberSuspected: () => undefined,
    memberRefuted: () => undefined,
    addressVacated: () => undefined,
    handshakeNeeded: () => undefined,
  };
  const membership = new Membership(lab.context, lab.peers, new LocalHealth(), 1, host);
  const peer = lab.meet(1, { isSubscriber: true });
  membership.peerConnected(peer, 1, endpointOf(1), 0);
  membership.updates.sendPending(0);
  expect(framesTo(peer).length).toBe(1);
  membership.introduce([{ id: idOf(2), incarnation: 1, state: 'up', endpoint: endpointOf(2), zone: 'here' }], 0);
  membership.updates.sendPending(UPDATE_PAUSE_MS);
  expect(membership.table.live.length).toBe(2);
  expect(framesTo(peer)).toEqual([]);
});
