import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { DatagramNetwork, DatagramSocket } from '../../../../lib/runtime/network/datagram-network.js';
import { FallbackSocket, FORWARDING_MS, VACANT_MS } from '../../../../lib/runtime/network/fallback-socket.js';
import { udpNetwork } from '../../../../lib/runtime/network/udp-network.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

const HOME = { address: '127.0.0.1', port: 6969 };
const logger = { log: () => undefined, warn: () => undefined, error: () => undefined };

let network: VirtualNetwork;
let patienceMs: number;

beforeEach(() => {
  network = new VirtualNetwork();
  patienceMs = 0;
});

async function fallBack(on: DatagramNetwork = network, home = HOME, onDatagram = () => {}): Promise<FallbackSocket> {
  const socket = await on.bind({ ...home, port: 0 }, onDatagram);
  return new FallbackSocket(on, logger, home, socket, onDatagram, () => patienceMs);
}

const isTaken = (endpoint: DatagramSocket['address'] | typeof HOME) => {
  if (!network.listen(endpoint, () => {})) return true;
  network.unlisten(endpoint);
  return false;
};

describe('a socket that did not get the default port', () => {
  it('moves there when that is free', async () => {
    const holder = await network.bind(HOME, () => {});
    const socket = await fallBack();
    const { address } = socket;
    await network.run(20_000);
    expect(socket.address).toEqual(address);
    await holder.close();
    await network.run(3_000);
    expect(socket.address).toMatchObject(HOME);
    // Peers send to the old port until they learn the new one.
    expect(isTaken(address)).toBe(true);
    await network.run(FORWARDING_MS);
    expect(isTaken(address)).toBe(false);
  });

  it('leaves the port to a restarting program if its node has peers', async () => {
    patienceMs = VACANT_MS;
    const holder = await network.bind(HOME, () => {});
    const socket = await fallBack();
    await network.run(20_000);
    await holder.close();
    await network.run(VACANT_MS - 1_000);
    expect(socket.address.port).not.toBe(HOME.port);
    const heir = await network.bind(HOME, () => {});
    await network.run(5_000);
    await heir.close();
    await network.run(VACANT_MS - 1_000);
    expect(socket.address.port).not.toBe(HOME.port);
    await network.run(5_000);
    expect(socket.address.port).toBe(HOME.port);
  });

  it('receives nothing at the default port while it only tries it', async () => {
    patienceMs = VACANT_MS;
    const listeners = [];
    const bind = network.bind.bind(network);
    network.bind = async (local, listener) => {
      const socket = await bind(local, listener);
      if (local.port === HOME.port) listeners.push(listener);
      listeners.at(-1)?.(HOME, new Uint8Array(1));
      return socket;
    };
    const onDatagram = vi.fn<() => void>();
    const socket = await fallBack(network, HOME, onDatagram);
    await network.runUntil(() => socket.address.port === HOME.port, 20_000);
    expect(listeners.length).toBeGreaterThan(1);
    expect(onDatagram).not.toHaveBeenCalled();
    listeners.at(-1)(HOME, new Uint8Array(1));
    expect(onDatagram).toHaveBeenCalledOnce();
  });

  it('closes both ports when it is closed while the former one is still open', async () => {
    const socket = await fallBack();
    const { address } = socket;
    await network.run(3_500);
    expect([isTaken(HOME), isTaken(address)]).toEqual([true, true]);
    await socket.close();
    expect([isTaken(HOME), isTaken(address)]).toEqual([false, false]);
  });

  it('stays where it is while its node starts or closes', async () => {
    patienceMs = Infinity;
    const socket = await fallBack();
    await network.run(20_000);
    expect(socket.address.port).not.toBe(HOME.port);
    patienceMs = 0;
    await network.run(5_000);
    expect(socket.address.port).toBe(HOME.port);
  });

  it('does not try in step with another one', async () => {
    await network.bind(HOME, () => {});
    const tries: number[] = [];
    const bind = network.bind.bind(network);
    network.bind = (local, listener) => {
      if (local.port === HOME.port) tries.push(network.now());
      return bind(local, listener);
    };
    await fallBack();
    await fallBack();
    await network.run(60_000);
    expect(tries.length).toBeGreaterThan(20);
    expect(new Set(tries).size).toBe(tries.length);
  });

  it('still counts the errors of before it moved', async () => {
    const first = Object.assign(await network.bind({ ...HOME, port: 0 }, () => {}), { sendErrors: 3 });
    const socket = new FallbackSocket(
      network,
      logger,
      HOME,
      first,
      () => {},
      () => 0,
    );
    await network.run(5_000);
    expect([socket.address.port, socket.sendErrors]).toEqual([HOME.port, 3]);
  });
});

describe('a socket that did not get the default port, once closed', () => {
  it.each([
    ['while it waits', 0],
    ['after it moved', 5_000],
  ])('%s, has no port any more, and takes none', async (_, ms) => {
    const socket = await fallBack();
    await network.run(ms);
    await socket.close();
    await network.run(20_000);
    expect([HOME, socket.address].map(isTaken)).toEqual([false, false]);
  });

  it('while it moves, has no port any more when that is done', async () => {
    const socket = await fallBack();
    const bind = network.bind.bind(network);
    const waiting: (() => void)[] = [];
    network.bind = async (local, listener) => {
      await new Promise<void>(resolve => waiting.push(resolve));
      return bind(local, listener);
    };
    await network.run(5_000);
    const closing = socket.close();
    expect(waiting.length).toBe(1);
    waiting[0]!();
    await closing;
    await network.run(20_000);
    expect([HOME, socket.address].map(isTaken)).toEqual([false, false]);
  });
});

it('a UDP socket that moved gets what is sent to its new port', async () => {
  const holder = await udpNetwork.bind({ ...HOME, port: 0 }, () => {});
  const home = { address: HOME.address, port: holder.address.port };
  let received = 0;
  const socket = await fallBack(udpNetwork, home, () => received++);
  await holder.close();
  await vi.waitUntil(() => socket.address.port === home.port, { timeout: 60_000 });
  socket.send(home, new Uint8Array(1));
  await vi.waitUntil(() => received > 0, { timeout: 60_000 });
  await socket.close();
  expect(received).toBe(1);
});

it('a socket moves only once its queue is empty, logs that, and then reports the errors of both ports', async () => {
  const [lines, listeners] = [[], []];
  const bind = network.bind.bind(network);
  network.bind = async (...args) => Object.assign(await bind(...args), { onError: each => listeners.push(each) });
  const first = await network.bind({ ...HOME, port: 7_000 }, () => {});
  const queuedBytes = vi.spyOn(first, 'queuedBytes', 'get').mockReturnValue(1);
  const socket = new FallbackSocket(network, { log: line => lines.push(line) }, HOME, first, logger.log, () => 0);
  socket.onError(logger.error);
  await network.run(5_000);
  expect([socket.address.port, lines]).toEqual([7_000, []]);
  queuedBytes.mockRestore();
  await network.run(3_000);
  expect(lines).toEqual(['Node 127.0.0.1:7000 moved to 127.0.0.1:6969, which became free.']);
  expect(listeners).toEqual([logger.error, logger.error]);
});
