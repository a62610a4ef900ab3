import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../lib/cache/index.js';
import { bytes, NodeCluster, text } from '../support/nodes/node-cluster.js';

const repeat = (count: number, value) => Array.from({ length: count }, () => value);

/** One sender, whose events all other nodes handle. */
async function startFleet(size = 17, latencyMs = 0.2) {
  const cluster = new NodeCluster(1, { conditions: { latencyMs } });
  const handled = Array.from({ length: size }, () => []);
  let isRelayed = false;
  const [sender, ...listeners] = await cluster.add(size + 1, (node, i) =>
    node.onBroadcast((payload, { hops }) => {
      handled[i - 1].push(Number.parseInt(text(payload)));
      isRelayed ||= hops > 1;
    }),
  );
  await cluster.pass(3_000, 1_000);
  let emitted = 0;

  /** Emits an event before each pause, and returns the routes that the events took. */
  async function emit(pausesMs: number[], length = 10) {
    const routes = [];
    for (const ms of pausesMs) {
      isRelayed = false;
      void sender.broadcast(bytes(`${emitted++}`.padEnd(length)));
      await cluster.pass(ms, ms);
      routes.push(isRelayed ? 'gossip' : 'direct');
    }
    return routes;
  }
  return { cluster, sender, listeners, handled, emit };
}

describe('a sender whose events most of the cluster handles', () => {
  it('sends directly when it emits every 3 s, but not every 4 s', async () => {
    const { emit } = await startFleet();
    expect(await emit(repeat(30, 4_000))).toEqual(repeat(30, 'gossip'));
    expect((await emit(repeat(30, 3_000))).slice(25)).toEqual(repeat(5, 'direct'));
  });

  it('keeps its route near that rate, and gossips again below it', async () => {
    const { emit } = await startFleet();
    const wavering = [...repeat(4, 12_000), ...repeat(5, 500)];
    expect(await emit(wavering)).toEqual(repeat(9, 'gossip'));
    await emit(repeat(10, 500));
    expect(await emit(wavering)).toEqual(repeat(9, 'direct'));
    expect((await emit(repeat(12, 8_000))).at(-1)).toBe('gossip');
  });

  it('gossips a rare burst', async () => {
    const { emit } = await startFleet();
    expect(await emit(repeat(40, 20))).toEqual(repeat(40, 'gossip'));
  });

  it('sends directly after a pause, unless its sessions have expired', async () => {
    const { emit } = await startFleet();
    await emit(repeat(20, 500));
    expect(await emit([59_000, 60_000, 500])).toEqual(['direct', 'direct', 'gossip']);
  });

  it('gossips from 1 MiB of copies in a second', async () => {
    const { emit } = await startFleet();
    expect((await emit(repeat(20, 250), 15_000)).slice(10)).toEqual(repeat(10, 'direct'));
    expect((await emit(repeat(10, 250), 16_000)).slice(5)).toEqual(repeat(5, 'gossip'));
  });

  it.each([
    [9, 'direct'],
    [11, 'gossip'],
  ])('with round trips of %i ms takes the %s route', async (roundTripMs, route) => {
    const { emit } = await startFleet(17, roundTripMs / 2);
    expect((await emit(repeat(10, 500))).at(-1)).toBe(route);
  });

  it('gossips while its links lose datagrams', async () => {
    const { cluster, emit } = await startFleet();
    cluster.network.conditions = () => ({ latencyMs: 0.2, loss: 0.1 });
    await emit(repeat(100, 10));
    expect(await emit(repeat(15, 500))).toEqual(repeat(15, 'gossip'));
  });

  it('sends directly to 64 listeners, but not to 65', async () => {
    const { cluster, listeners, emit } = await startFleet(65);
    expect(await emit(repeat(10, 300))).toEqual(repeat(10, 'gossip'));
    await cluster.outcome(listeners[0].close());
    expect((await emit(repeat(10, 300))).at(-1)).toBe('direct');
  });
});

describe('while a sender changes its route under packet loss', () => {
  it.each([7, 8, 9, 12])('all listeners get its %i events in order, although it then crashes', async count => {
    const { cluster, handled, emit } = await startFleet();
    await emit(repeat(6, 300));
    cluster.network.conditions = () => ({ latencyMs: 0.2, loss: 0.1 });
    await emit([...repeat(count - 7, 300), 1]);
    cluster.instances[0].crash();
    await cluster.pass(15_000, 500);
    expect(handled).toEqual(repeat(17, [...Array(count).keys()]));
  });

  it('its invalidations take effect before its replies arrive', async () => {
    const { cluster, sender, listeners } = await startFleet();
    const [writer, ...caches] = [sender, ...listeners].map(node => new GwyhCache(node));
    let row = 0;
    sender.serve('write', async () => {
      row++;
      await writer.invalidate('row');
      return bytes();
    });
    await cluster.pass(3_000, 1_000);
    const reads = [];
    for (const [i, node] of listeners.entries()) {
      if (i === 6) cluster.network.conditions = () => ({ latencyMs: 0.2, loss: 0.1 });
      const read = () => caches[i].wrap('row', () => row);
      await cluster.outcome(read());
      reads.push(await cluster.outcome(node.request('write', bytes()).then(read)));
      await cluster.pass(300, 300);
    }
    expect(reads).toEqual(listeners.map((_, i) => i + 1));
  });
});
