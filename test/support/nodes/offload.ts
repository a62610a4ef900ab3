import { constants } from 'node:os';
import { offloadSupport } from '../../../lib/runtime/network/offload-support.js';

/** Not detected, so that a broken socket fails the tests instead of skipping them. */
export const HAS_OFFLOAD = process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch);

/** The real system calls, except that a send fails if `fail(name)` returns an error code. */
export async function failingLibc(fail) {
  const libc = await offloadSupport();
  if (typeof libc === 'string') throw new Error(`No offload: ${libc}`);
  let code;
  const failing =
    name =>
    (...args) => {
      code = fail(name);
      return code ? -1 : libc[name](...args);
    };
  const errno = () => (code ? constants.errno[code] : libc.errno());
  return { ...libc, sendto: failing('sendto'), sendSegments: failing('sendSegments'), errno };
}

/** Makes the sockets of a virtual network take runs. Returns the runs that they send, also those that `drops(run)`. */
export function simulateOffload(network, drops = _run => false) {
  const runs = [];
  const bind = network.bind.bind(network);
  network.bind = async (...args) => {
    const socket = await bind(...args);
    const send = socket.send.bind(socket);
    socket.offload = { isActive: true };
    socket.send = (to, bytes, size = bytes.length) => {
      if (size < bytes.length) {
        runs.push({ bytes: bytes.length, size });
        if (drops(runs.at(-1))) return;
      }
      for (let at = 0; at < bytes.length; at += size) send(to, bytes.slice(at, at + size));
    };
    return socket;
  };
  return runs;
}
