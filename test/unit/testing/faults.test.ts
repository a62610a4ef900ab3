import { beforeEach, describe, expect, it } from 'vitest';
import { DATAGRAM_OVERHEAD_BYTES, RECEIVE_BUFFER_BYTES, SocketBacklog } from '../../support/engine/socket-backlog.js';
import { VirtualCluster, type VirtualNode } from '../../support/engine/virtual-cluster.js';
import { VirtualNetwork } from '../../../lib/testing/virtual-network.js';

const A = { address: '10.0.0.1', port: 1 };
const B = { address: '10.0.0.2', port: 1 };

describe('a blocked path', () => {
  let network: VirtualNetwork;
  let received: string[];

  beforeEach(() => {
    network = new VirtualNetwork();
    received = [];
    network.listen(A, () => received.push('A'));
    network.listen(B, () => received.push('B'));
  });

  function sendBothWays(): string[] {
    received = [];
    network.send(A, B, Uint8Array.of(1));
    network.send(B, A, Uint8Array.of(1));
    network.advance(10);
    return received;
  }

  it('loses everything in one direction and nothing in the other', () => {
    network.block(A, B);
    expect(sendBothWays()).toEqual(['A']);
    expect([network.isBlocked(A, B), network.isBlocked(B, A)]).toEqual([true, false]);
    expect(network.counts).toMatchObject({ sent: 2, arrived: 1, lost: 1 });
  });

  it('opens again by itself or with all others', () => {
    network.block(A, B);
    network.block(B, A);
    network.unblock(A, B);
    expect(sendBothWays()).toEqual(['B']);
    network.heal();
    expect(sendBothWays()).toEqual(['B', 'A']);
  });
});

describe('an unread socket', () => {
  it('keeps what fits into its buffer, in order, and loses the rest', () => {
    const backlog = new SocketBacklog();
    const fitting = Math.floor(RECEIVE_BUFFER_BYTES / (1_000 + DATAGRAM_OVERHEAD_BYTES));
    for (let i = 0; i < fitting; i++) expect(backlog.push(A, new Uint8Array(1_000).fill(i & 255))).toBe(true);
    expect(backlog.push(A, new Uint8Array(1_000))).toBe(false);
    expect(backlog.empty().map(({ datagram }) => datagram[0])).toEqual(
      Array.from({ length: fitting }, (_, i) => i & 255),
    );
    expect(backlog.push(A, new Uint8Array(1_000))).toBe(true);
  });
});

describe('a virtual node', () => {
  let cluster: VirtualCluster;
  let node: VirtualNode;
  let other: VirtualNode;

  beforeEach(() => {
    cluster = new VirtualCluster({ seed: 4 });
    for (let i = 0; i < 3; i++) cluster.add();
    cluster.join();
    cluster.advance(1_000);
    [, node, other] = cluster.nodes as [VirtualNode, VirtualNode, VirtualNode];
  });

  it('sends and receives nothing while paused, then receives its backlog', () => {
    const sent = node.engine.context.counters.datagramsSent;
    node.pause();
    for (let i = 0; i < 3; i++) {
      other.broadcast(Uint8Array.of(i));
      cluster.advance(200);
    }
    expect(node.isPaused).toBe(true);
    expect(node.engine.context.counters.datagramsSent).toBe(sent);
    expect(node.arrivals).toEqual([]);
    node.resume();
    cluster.advance(10);
    expect(node.arrivals.map(arrival => arrival.payload[0])).toEqual([0, 1, 2]);
  });

  it.each(['datagrams', 'timers'] as const)(
    'reads what arrived meanwhile before its timers, if its %s come first',
    first => {
      node.pause();
      cluster.advance(10_000);
      const calls: string[] = [];
      const { engine } = node;
      for (const name of ['receive', 'timeout'] as const) {
        const original = engine[name].bind(engine) as (...args: unknown[]) => void;
        Object.assign(engine, {
          [name]: (...args: unknown[]) => {
            calls.push(name);
            original(...args);
          },
        });
      }
      node.resume(first);
      cluster.advance(10);
      expect(calls[0]).toBe('receive');
      expect(new Set(calls).size).toBe(2);
    },
  );

  it('that is paused can be killed, and does not come back', () => {
    node.pause();
    node.kill();
    node.resume();
    cluster.advance(1_000);
    expect(node.isRunning).toBe(false);
  });

  it('that has stopped can restart with a new id and the same endpoint and seeds', () => {
    node.kill();
    cluster.advance(60_000);
    const next = cluster.restart(node);
    expect(next.endpoint).toEqual(node.endpoint);
    expect(next.id).not.toBe(node.id);
    expect(next.seeds).toEqual(node.seeds);
    expect(cluster.nodes[1]).toBe(next);
    cluster.join();
  });

  it('that runs cannot be started again', () => {
    expect(() => cluster.restart(node)).toThrow('has ended');
  });

  it('that moves is at its new address only', () => {
    const elsewhere = { address: '10.77.0.1', port: 1 };
    const before = node.endpoint;
    node.move(elsewhere);
    expect(node.endpoint).toEqual(elsewhere);
    expect(cluster.network.listen(before, () => undefined)).toBe(true);
    node.kill();
    expect(cluster.network.listen(elsewhere, () => undefined)).toBe(true);
  });
});
