import type { Socket } from 'node:dgram';
import { readFileSync } from 'node:fs';
import { SOCKET_BUFFER_BYTES } from './datagram-network.js';

/** The search for a system's limit ends this close to it, bytes. */
const PRECISION_BYTES = 1_024;

/** The usual `net.core.rmem_default` of Linux. */
const USUAL_BUFFER_BYTES = 212_992;

/** Enlarges both buffers as far as the system allows. Returns the size of the receive buffer. */
export function growBuffers(socket: Socket): number {
  // Deno reports any size that was set, but keeps the system's default.
  if ('deno' in process.versions) return defaultBufferBytes();
  setLargest(bytes => socket.setRecvBufferSize(bytes));
  setLargest(bytes => socket.setSendBufferSize(bytes));
  return socket.getRecvBufferSize();
}

/** Linux lowers a size above its limit. macOS refuses it, and its default is too small for a large datagram. */
function setLargest(setSize: (bytes: number) => void): void {
  let accepted = 0;
  let refused = SOCKET_BUFFER_BYTES;
  for (let bytes = refused; refused - accepted > PRECISION_BYTES; bytes = (accepted + refused) / 2) {
    try {
      setSize(bytes);
      accepted = bytes;
    } catch {
      refused = bytes;
    }
  }
}

function defaultBufferBytes(): number {
  try {
    return Number(readFileSync('/proc/sys/net/core/rmem_default', 'utf8'));
  } catch {
    return USUAL_BUFFER_BYTES;
  }
}
