import { lookup } from 'node:dns/promises';
import { isIP, SocketAddress } from 'node:net';
import { performance } from 'node:perf_hooks';
import type { Endpoint } from '../../engine/index.js';
import type { DatagramListener, DatagramNetwork, DatagramSocket } from './datagram-network.js';
import { directLookup, srvLookup } from './direct-lookup.js';
import { LookupQueue } from './lookup-queue.js';
import { bindDgram } from './dgram-socket.js';
import { canonicalAddress } from './host-port.js';
import { OffloadSocket } from './offload-socket.js';
import { offloadSupport } from './offload-support.js';
import { ownContext } from './own-context.js';
import { isOwnPort } from './own-ports.js';
import { systemRandom } from './system-random.js';
import { clearTimeout, nextTick, queueMicrotask, setImmediate, setTimeout, wallClock } from './system-timers.js';
import { withSlack } from './timer-slack.js';

/** Shared by all nodes of the process, as the thread pool is. */
const lookupQueue = new LookupQueue(
  async host => (await lookup(host, { all: true })).map(entry => entry.address),
  directLookup,
);

/** UDP sockets, names, clocks and randomness of the operating system. */
export const udpNetwork: DatagramNetwork = {
  bind,
  async resolve(host, signal) {
    if (isIP(host) !== 0) return [spell(host)];
    return (await lookupQueue.resolve(host, signal)).map(spell);
  },
  resolveSrv: srvLookup,
  now: () => performance.now(),
  cpuTime() {
    const { user, system } = process.threadCpuUsage();
    return (user + system) / 1_000;
  },
  idleTime: () => performance.nodeTiming.idleTime,
  wallClock,
  schedule(at, callback) {
    const now = performance.now();
    const delay = Math.min(Math.max(0, Math.ceil(withSlack(at, now) - now)), MAX_TIMEOUT_MS);
    const timer = ownContext.runInAsyncScope(setTimeout, undefined, callback, delay);
    return () => clearTimeout(timer);
  },
  endOfTurn: callback => void ownContext.runInAsyncScope(setImmediate, undefined, callback),
  // A tick queued from a microtask runs only once the microtask queue is empty.
  afterReactions: callback => ownContext.runInAsyncScope(queueMicrotask, undefined, () => nextTick(callback)),
  random: systemRandom,
};

/** Time between two tries to get a port that is taken, ms. */
const BIND_RETRY_MS = 20;

/** Longest delay `setTimeout` takes; a timer that fires early is simply set again. */
const MAX_TIMEOUT_MS = 0x7fff_ffff;

async function bind(
  local: Endpoint,
  onDatagram: DatagramListener,
  retryMs = 0,
  offload = false,
): Promise<DatagramSocket> {
  const until = performance.now() + retryMs;
  for (;;) {
    try {
      return await (offload ? bindOffloaded : bindDgram)(local, onDatagram);
    } catch (error) {
      if ((error as { code?: string }).code !== 'EADDRINUSE') throw error;
      if (performance.now() >= until) throw Object.assign(error as Error, { isOwnPort: isOwnPort(local) });
    }
    await new Promise(resolve => setTimeout(resolve, BIND_RETRY_MS));
  }
}

async function bindOffloaded(local: Endpoint, onDatagram: DatagramListener): Promise<DatagramSocket> {
  const libc = await offloadSupport();
  if (typeof libc === 'string') return bindDgram(local, onDatagram, libc);
  try {
    return new OffloadSocket(libc, local, onDatagram);
  } catch (error) {
    const { code } = error as { code?: string };
    if (code === 'EADDRINUSE') throw error;
    // If the address is at fault, this fails too.
    return bindDgram(local, onDatagram, `the kernel refused it with ${code}`);
  }
}

/** Normalises an IP literal to the form that sockets report, because the engine compares addresses as strings. */
function spell(literal: string): string {
  if (!literal.includes(':')) return literal;
  const [ipv6, scope] = literal.split('%');
  const { address } = new SocketAddress({ address: ipv6, family: 'ipv6' });
  return canonicalAddress(scope === undefined ? address : `${address}%${scope}`);
}
