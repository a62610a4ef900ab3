import { expect, it } from 'vitest';
import { GwyhNode } from '../../../lib/runtime/gwyh-node.js';
import { VirtualNetwork } from '../../../lib/testing/virtual-network.js';

const logger = { log() {}, warn() {}, error() {} };
const keys = [`hex:${'11'.repeat(32)}`];
const isNew = (address: string) => address.startsWith('10.9.');
const peers = ['first', 'second', 'cluster'];

// Two start together, near each other, and the cluster is far. The first is found by the second before its own names are resolved.
it.each([150, 300])(
  'a node that is dialled before its seeds resolve after %i ms delivers its first event to the whole cluster',
  async lateMs => {
    const network = new VirtualNetwork({
      seed: 3,
      conditions: (from, to) => ({ latencyMs: isNew(from.address) === isNew(to.address) ? 1 : 60 }),
      names: { first: ['10.9.0.1'], second: ['10.9.0.2'], cluster: ['10.1.0.1'] },
    });
    const late: VirtualNetwork = Object.create(network, {
      resolve: {
        value: async (host: string) => {
          if (host.includes('.')) return [host];
          await new Promise<void>(resolve => void network.schedule(network.now() + lateMs, resolve));
          return network.resolve(host);
        },
      },
    });
    const heard: number[] = [];
    const cluster = Array.from({ length: 6 }, (_, i) => {
      const node = new GwyhNode({ bind: `10.1.0.${i + 1}:6969`, keys, peers, network, logger });
      node.onBroadcast(payload => heard.push(payload[0]!));
      return node;
    });
    for (const node of cluster) await network.until(node.start());
    await network.run(10_000);

    const first = new GwyhNode({ bind: '10.9.0.1:6969', keys, peers, network: late, logger });
    const second = new GwyhNode({ bind: '10.9.0.2:6969', keys, peers, network, logger });
    await network.until(Promise.all([first.start(), second.start()]));
    for (const [number, node] of [first, second].entries()) {
      void node.ready().then(() => node.broadcast(Uint8Array.of(number)));
    }
    await network.run(10_000);
    expect(heard.sort()).toEqual([0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 1, 1]);
    await network.until(Promise.all([...cluster, first, second].map(node => node.close())));
  },
);
