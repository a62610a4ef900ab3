// Only for wire-digests.test.ts, which stays as it is while the code under it changes. Other tests use switch.ts.
import { addHost, createSwitch, joinAll } from './switch.js';

export { upTo } from './switch.js';

export function Hosts(seed: number, latencyMs: number) {
  const hosts = createSwitch(seed, latencyMs);
  async function add(handlers, options) {
    const host = await addHost(hosts, handlers, options);
    return Object.assign(host, { instance: host });
  }
  return { network: hosts.network, add, join: () => joinAll(hosts), pass: (ms, stepMs?) => hosts.pass(ms, stepMs) };
}
