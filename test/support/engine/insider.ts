import { Encoder } from '@msgpack/msgpack';
import { VirtualCluster, type VirtualClusterOptions, type VirtualNode } from './virtual-cluster.js';

const encoder = new Encoder();

/** A MessagePack value encoded by an independent library. */
export function pack(...values: unknown[]): Uint8Array {
  const parts = values.map(value => encoder.encode(value));
  return Uint8Array.from(Buffer.concat(parts));
}

/** Two joined nodes on a fault-free network. */
export function startPair(options: VirtualClusterOptions = {}) {
  const cluster = new VirtualCluster(options);
  const [first, second] = [cluster.add(), cluster.add()];
  cluster.join();
  return { cluster, first, second };
}

/** Delivers arbitrary plaintext to `to`, sealed with the session of `from`. */
export function sendRaw(from: VirtualNode, to: VirtualNode, plaintext: Uint8Array, at = from.endpoint): void {
  const session = from.engine.peer(to.id)!.current;
  const datagram = new Uint8Array(24 + plaintext.length);
  datagram.set(plaintext, 24);
  if (session.seal(datagram, plaintext.length, to.now) === 0) throw new Error('the session is over');
  to.inject(at, datagram);
}
