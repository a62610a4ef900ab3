/**
 * A router that holds each IP packet for a fixed time, in a process of its own. Not every kernel has netem, and the
 * timers of Node.js are too coarse. Creates the TUN device `host<n>` for the address that ends in n.
 */
import { openSync, readSync, writeSync } from 'node:fs';
import { load } from 'koffi';

const TUNSETIFF = 0x400454ca;
const IFF_TUN_WITHOUT_INFO = 0x1001;
const POLLIN = 1;
const LAST_DESTINATION_BYTE = 19;

const libc = load('libc.so.6');
const ioctl = libc.func('int ioctl(int fd, unsigned long request, void *argument)');
const ppoll = libc.func('int ppoll(void *fds, unsigned long count, void *timeout, void *signals)');

const [count, delayMs] = process.argv.slice(2).map(Number) as [number, number];
const devices = Array.from({ length: count }, (_, i) => openDevice(`host${i + 1}`));
process.send!('ready', forward);

function openDevice(name: string): number {
  const device = openSync('/dev/net/tun', 'r+');
  const request = Buffer.alloc(40);
  request.write(name);
  request.writeUInt16LE(IFF_TUN_WITHOUT_INFO, 16);
  if (ioctl(device, TUNSETIFF, request) !== 0) throw new Error(`The TUN device ${name} could not be created.`);
  return device;
}

/** Runs until the process is killed with its namespace. */
function forward(): never {
  const waiting: { dueAt: number; packet: Buffer }[] = [];
  // Each `struct pollfd` is the descriptor, the events to await, and in the upper half those that occurred.
  const polls = Int32Array.from(devices.flatMap(device => [device, POLLIN]));
  const timeout = new BigInt64Array(2);
  for (;;) {
    const waitMs = waiting.length === 0 ? 500 : Math.max(0, waiting[0]!.dueAt - performance.now());
    timeout[1] = BigInt(Math.round(waitMs * 1e6));
    ppoll(polls, count, timeout, null);
    const now = performance.now();
    while (waiting.length > 0 && waiting[0]!.dueAt <= now) {
      const { packet } = waiting.shift()!;
      const device = devices[packet[LAST_DESTINATION_BYTE]! - 1];
      if (device !== undefined) writeSync(device, packet);
    }
    for (const [i, device] of devices.entries()) {
      if (((polls[2 * i + 1]! >> 16) & POLLIN) === 0) continue;
      const buffer = Buffer.allocUnsafe(1_500);
      waiting.push({ dueAt: now + delayMs, packet: buffer.subarray(0, readSync(device, buffer)) });
    }
  }
}
