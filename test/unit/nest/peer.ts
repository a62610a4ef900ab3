import { decodeEvent, encodeEvent } from '../../../lib/nest/codec/event-codec.js';
import type { GwyhNode } from '../../../lib/runtime/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** The running peer of a node under test, on a virtual network. Its methods move the clock, and return afterwards. */
export class Peer {
  readonly cluster = new NodeCluster();
  readonly own = this.cluster.create();
  private readonly events = [];
  private hasJoined = false;

  /** Returns a peer, and a node with these options that has not started. */
  static async start(options = {}): Promise<{ peer: Peer; node: GwyhNode }> {
    const peer = new Peer();
    peer.own.onBroadcast(payload => peer.events.push(decodeEvent(payload)));
    await peer.own.start();
    return { peer, node: peer.cluster.create(options) };
  }

  /** Lets a node that has started join, and lets what is on its way arrive. */
  pass(): void {
    const isJoining = !this.hasJoined && this.cluster.nodes[1].isRunning;
    this.cluster.network.advance(isJoining ? 3_000 : 50);
    this.hasJoined ||= isJoining;
  }

  /** The events that the node has emitted. */
  received() {
    this.pass();
    return this.events;
  }

  deliver(pattern: string, data?: unknown, metadata?): void {
    this.deliverBytes(encodeEvent(pattern, data, metadata));
  }

  deliverBytes(payload: Uint8Array): void {
    this.pass();
    void this.own.broadcast(payload);
    this.pass();
  }

  /** Keeps the clock running until the promise settles, which may also wait for real I/O. */
  until<T>(promise: Promise<T>): Promise<T> {
    return this.cluster.network.until(promise, 600_000);
  }

  /** Binds the node's port, so that it cannot start. Returns a function that frees it. */
  takePort(): () => void {
    const { network, instances } = this.cluster;
    network.listen(instances[1].endpoint, () => {});
    return () => network.unlisten(instances[1].endpoint);
  }
}
