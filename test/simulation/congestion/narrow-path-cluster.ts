import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

/** Makes the network drop datagrams above `path.maxBytes`. */
export function narrow(network, maxBytes) {
  const path = { maxBytes, largestPassed: 0 };
  const send = network.send.bind(network);
  network.send = (from, to, datagram) => {
    if (datagram.length > path.maxBytes) return;
    path.largestPassed = Math.max(path.largestPassed, datagram.length);
    send(from, to, datagram);
  };
  return path;
}

export function startPair(address, maxBytes, { loss = 0, seed = 1 } = {}) {
  const cluster = new VirtualCluster({ seed, conditions: { latencyMs: 2, loss }, checkEvery: 20 });
  const path = narrow(cluster.network, maxBytes);
  const [sender, receiver] = [1, 2].map(port => cluster.add({ endpoint: { address, port } }));
  cluster.join();
  cluster.advance(2_000);
  /** Returns how many of the events arrive within `ms`. */
  const deliver = (count, bytes, ms = 10_000) => {
    receiver.arrivals.length = 0;
    for (let i = 0; i < count; i++) {
      while (sender.broadcast(new Uint8Array(bytes)) !== 'accepted') cluster.advance(5);
    }
    cluster.advance(ms);
    return receiver.arrivals.length;
  };
  const warnings = () => sender.events.filter(({ type }) => type === 'narrow_path').map(event => event.maxBytes);
  return { path, sender, deliver, warnings };
}
