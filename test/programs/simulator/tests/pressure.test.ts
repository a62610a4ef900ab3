import { describe, expect, it } from 'vitest';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { Bottleneck } from '../compare/scenarios/bottleneck.js';
import { Links, THREE_REGIONS } from '../compare/scenarios/links.js';
import { DedicatedCpu, SharedCpu, ThrottledCpu } from '../nodes/cpu.js';
import { EventLoop } from '../nodes/event-loop.js';

/** 1,000 bytes with its headers, which take 10 ms at 100 kB/s. */
const PAYLOAD_BYTES = 972;

describe('Bottleneck', () => {
  it('queues datagrams up to its buffer, and counts the dropped ones as offered', () => {
    const link = new Bottleneck(100_000, 20);
    const crossings = Array.from({ length: 4 }, () => link.cross(PAYLOAD_BYTES, 0));
    expect(crossings).toEqual([10, 20, 30, Infinity]);
    expect(link.offeredBytes).toBe(4_000);
    expect(link.cross(PAYLOAD_BYTES, 100)).toBe(110);
  });

  it('is slower beside other traffic', () => {
    const link = new Bottleneck(100_000, 20);
    link.availableShare = 0.25;
    expect(link.cross(PAYLOAD_BYTES, 0)).toBe(40);
  });
});

describe('Links', () => {
  it('counts only the bytes between zones', () => {
    const links = new Links(THREE_REGIONS, 1);
    links.arrival(0, 3, 100, 0);
    links.arrival(0, 1, 30, 0);
    expect(links.zoneBytes).toBe(30);
  });

  it('delays and drops only the datagrams that cross a bottleneck', () => {
    const links = new Links(THREE_REGIONS, 1);
    const uplink = new Bottleneck(100_000, 5);
    links.bottleneckOf = from => (from === 0 ? uplink : undefined);
    expect(links.arrival(0, 1, PAYLOAD_BYTES, 0)).toBe(85);
    expect(links.arrival(0, 1, PAYLOAD_BYTES, 0)).toBe(Infinity);
    expect(links.arrival(1, 0, PAYLOAD_BYTES, 0)).toBeLessThan(76);
  });
});

describe('SharedCpu', () => {
  it("delays a process's turn by all its own work, and another's by one time slice", () => {
    const network = new VirtualNetwork();
    const cpu = new SharedCpu(network);
    const turnsAt = [];
    cpu.charge(0, 60);
    for (const host of [0, 1]) cpu.requestTurn(host, () => (turnsAt[host] = network.now()));
    network.advance(100);
    expect(turnsAt).toEqual([60, 3]);
  });
});

/** How long a turn waits, for requests that are `intervalMs` apart. */
function waitsOf(intervalMs) {
  const network = new VirtualNetwork();
  const cpu = new ThrottledCpu(network, new SeededRandom(1));
  const waits = new Map();
  for (let at = 0; at < 1_000_000; at += intervalMs) {
    cpu.requestTurn(0, () => waits.set(at, network.now() - at));
    network.advance(intervalMs);
  }
  return waits;
}

describe('ThrottledCpu', () => {
  it('lets a process run for a tenth of the time', () => {
    const waits = [...waitsOf(500).values()];
    expect(waits.filter(ms => ms === 0).length / waits.length).toBeCloseTo(0.1, 1);
  });

  it('pauses at the same times, however often the process asks to run', () => {
    const frequent = waitsOf(500);
    const rare = [...waitsOf(5_000)];
    expect(rare).toHaveLength(200);
    expect(rare.filter(([at, ms]) => frequent.get(at) !== ms)).toEqual([]);
  });
});

describe('EventLoop', () => {
  const ADDRESS = { address: '10.0.0.1', port: 1 };
  const SENDER = { address: '10.0.0.2', port: 1 };

  /** A process that is busy for its first 60 ms. */
  async function startBusyProcess() {
    const virtual = new VirtualNetwork();
    const cpu = new SharedCpu(virtual);
    const { network } = new EventLoop(virtual, cpu, 0);
    const log = [];
    await network.bind(ADDRESS, () => log.push('read'));
    cpu.charge(0, 60);
    return { virtual, network, log };
  }

  it('runs timers, 32 reads and immediates after a pause, and then the other reads', async () => {
    const { virtual, network, log } = await startBusyProcess();
    network.endOfTurn(() => log.push('immediate'));
    for (let i = 0; i < 33; i++) virtual.send(SENDER, ADDRESS, new Uint8Array(1));
    network.schedule(50, () => log.push('timer'));
    virtual.advance(59);
    expect(log).toEqual([]);
    virtual.advance(100);
    expect(log).toEqual(['timer', ...Array(32).fill('read'), 'immediate', 'read']);
  });

  it('cancels a timer that is due and waits for the CPU', async () => {
    const { virtual, network, log } = await startBusyProcess();
    const cancel = network.schedule(10, () => log.push('timer'));
    virtual.advance(20);
    cancel();
    virtual.advance(100);
    expect(log).toEqual([]);
  });

  /** A process with a core of its own. The log has the network's time of each step, and of each datagram that it sends. */
  async function startProcess(onRead = _loop => {}) {
    const virtual = new VirtualNetwork({ conditions: { latencyMs: 0 } });
    const loop = new EventLoop(virtual, new DedicatedCpu(virtual), 0);
    const log = [];
    const record = step => void log.push(`${step} at ${virtual.now()}`);
    const socket = await loop.network.bind(ADDRESS, () => {
      record('read');
      onRead(loop);
    });
    await virtual.bind(SENDER, (_from, datagram) => record(`datagram ${datagram[0]}`));
    return { virtual, loop, network: loop.network, socket, log, record };
  }

  it('advances only its own clocks while it computes', async () => {
    const { virtual, loop, network } = await startProcess();
    loop.compute(30);
    loop.compute(20);
    expect([virtual.now(), network.now(), network.wallClock() - virtual.wallClock()]).toEqual([0, 50, 50]);
    virtual.advance(70);
    expect(network.now()).toBe(70);
  });

  it('lets reads, immediates and timers wait for a handler that computes', async () => {
    const { virtual, network, log, record } = await startProcess(loop => {
      loop.compute(50);
      loop.network.endOfTurn(() => record('immediate'));
    });
    network.schedule(10, () => record('timer'));
    for (let i = 0; i < 2; i++) virtual.send(SENDER, ADDRESS, new Uint8Array(1));
    virtual.advance(200);
    expect(log).toEqual(['read at 0', 'read at 50', 'immediate at 100', 'immediate at 100', 'timer at 100']);
  });

  it('sends each datagram at its own time, and closes its socket after the last', async () => {
    const { virtual, loop, socket, log } = await startProcess();
    const datagram = new Uint8Array(1);
    for (const ms of [20, 0, 30]) {
      loop.compute(ms);
      datagram[0]++;
      socket.send(SENDER, datagram);
    }
    const closed = socket.close();
    virtual.advance(100);
    await closed;
    expect(log).toEqual(['datagram 1 at 20', 'datagram 2 at 20', 'datagram 3 at 50']);
  });

  it('takes twice as long to compute on a core that it shares with a busy process', () => {
    const virtual = new VirtualNetwork();
    const cpu = new SharedCpu(virtual);
    const loop = new EventLoop(virtual, cpu, 0);
    let continuedAt;
    cpu.charge(1, 1_000);
    loop.compute(60);
    loop.run(() => (continuedAt = virtual.now()));
    virtual.advance(200);
    expect(continuedAt).toBeCloseTo(120, -1);
  });
});
