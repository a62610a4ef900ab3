import { Namespaces } from '../../netns/bed/namespaces.js';
import { atPriority, PROBE_PRIORITY } from '../../netns/bed/priority.js';
import type { Host } from '../hosts.js';
import { Worker } from '../processes.js';
import { withSharedHost } from '../shared-host.js';
import { DELAY_MS, DELAYED_REPLICAS, REPLICAS } from './workload.js';

const DELAY_LINE = new URL('./delay-line.js', import.meta.url);

export interface Network {
  readonly replicas: number;
  /** Runs `use` with a new host for Redis, followed by one for each replica. */
  withHosts<T>(use: (hosts: readonly Host[]) => Promise<T>): Promise<T>;
}

export const ONE_HOST: Network = {
  replicas: REPLICAS,
  withHosts: use => withSharedHost(host => use(Array<Host>(REPLICAS + 1).fill(host))),
};

export const DELAYED: Network = {
  replicas: DELAYED_REPLICAS,
  async withHosts(use) {
    const namespaces = new Namespaces();
    const count = DELAYED_REPLICAS + 1;
    try {
      namespaces.add('router');
      const prefix = [...namespaces.prefixOf('router'), ...atPriority(PROBE_PRIORITY)];
      await Worker.start(DELAY_LINE, [`${count}`, `${DELAY_MS}`], { prefix });
      return await use(Array.from({ length: count }, (_, i) => addHost(namespaces, i + 1)));
    } finally {
      await namespaces.close();
    }
  },
};

function addHost(namespaces: Namespaces, number: number): Host {
  const name = `host${number}`;
  const address = `192.0.2.${number}`;
  namespaces.add(name);
  namespaces.move(name, 'router', name);
  namespaces.ip(name, `address add ${address}/24 dev ${name}`);
  namespaces.ip(name, `link set ${name} up`);
  return { address, prefix: namespaces.prefixOf(name) };
}
