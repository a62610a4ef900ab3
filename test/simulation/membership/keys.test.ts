import { describe, expect, it } from 'vitest';
import { Keyring } from '../../../lib/engine/crypto/keyring.js';
import { startCluster, type VirtualCluster } from '../../support/engine/virtual-cluster.js';

const OLD = new Uint8Array(32).fill(1);
const NEW = new Uint8Array(32).fill(2);
const keyringOf = (...keys: Uint8Array[]) => Keyring.derive('virtual', keys);

function setUp(nodes: number): VirtualCluster {
  return startCluster(nodes, { seed: 6, engine: { keyring: keyringOf(OLD) } });
}

function setKeyring(cluster: VirtualCluster, keyring: Keyring): void {
  for (const node of cluster.nodes) {
    node.engine.setKeyring(cluster.network.now(), keyring);
    node.afterInput();
    cluster.advance(1_000);
  }
}

describe('keys', () => {
  it('are rotated in three steps without a lost broadcast or a lost member', () => {
    const cluster = setUp(8);
    const sent: number[] = [];
    for (const keyring of [keyringOf(OLD, NEW), keyringOf(NEW, OLD), keyringOf(NEW)]) {
      setKeyring(cluster, keyring);
      for (let i = 0; i < 5; i++) {
        cluster.nodes[0]!.broadcast(Uint8Array.of(sent.length));
        sent.push(sent.length);
        cluster.advance(5_000);
      }
    }
    for (const node of cluster.nodes.slice(1)) {
      expect(node.arrivals.map(arrival => arrival.payload[0])).toEqual(sent);
      expect(node.events.filter(event => event.type === 'down' || event.type === 'unready')).toEqual([]);
    }
  });

  it('that are removed end every session made with them within 15 s', () => {
    const cluster = setUp(4);
    setKeyring(cluster, keyringOf(OLD, NEW));
    setKeyring(cluster, keyringOf(NEW));
    cluster.advance(16_000);
    const { id } = keyringOf(NEW).primary;
    const peers = cluster.nodes.flatMap(node => cluster.nodes.map(other => node.engine.peer(other.id)));
    const sessions = peers.flatMap(peer => (peer === undefined ? [] : [peer.current, peer.previous ?? peer.current]));
    expect(new Set(sessions.map(session => session.keyId))).toEqual(new Set([id]));
  });

  it('that all nodes but one remove exclude only that node', () => {
    const cluster = setUp(4);
    for (const node of cluster.nodes.slice(1)) {
      node.engine.setKeyring(cluster.network.now(), keyringOf(NEW));
      node.afterInput();
    }
    // Its sessions end, and two dials of 15 s each go unanswered.
    cluster.advance(150_000);
    expect(cluster.nodes[0]!.engine.isReady).toBe(false);
    for (const node of cluster.nodes.slice(1)) expect(node.engine.members.length).toBe(2);
  });

  it('that are added by mistake and removed again do not affect the links', () => {
    const cluster = setUp(6);
    cluster.advance(60_000);
    const [origin, other] = cluster.nodes;
    const give = (...keys: Uint8Array[]) => {
      other!.engine.setKeyring(cluster.network.now(), keyringOf(...keys));
      other!.afterInput();
    };
    give(NEW);
    cluster.advance(3_000);
    give(OLD, NEW);
    for (let i = 0; i < 40; i++, cluster.advance(500)) origin!.broadcast(Uint8Array.of(i));
    expect(other!.arrivals.length).toBe(40);
    expect(other!.events.filter(event => event.type === 'unready')).toEqual([]);
  });
});
