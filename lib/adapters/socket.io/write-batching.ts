import type { Writable } from 'node:stream';

/** An engine.io connection. Only a WebSocket of the `ws` package has the private `_socket`. */
export interface Connection {
  readonly transport: { readonly socket?: { readonly _socket?: Partial<Writable> } };
  on(event: 'flush', listener: (this: Connection, packets: readonly unknown[]) => void): unknown;
}

const batched = new WeakSet<Connection>();

/**
 * Broadcasts arrive in batches, but engine.io spends a system call on each packet for each client, which then limits the
 * throughput. This makes the packets that it flushes together share one write. It delays none of them.
 */
export function batchWrites(connection: Connection): void {
  if (batched.has(connection)) return;
  batched.add(connection);
  connection.on('flush', corkForThisTick);
}

function corkForThisTick(this: Connection, packets: readonly unknown[]): void {
  // oxlint-disable-next-line no-underscore-dangle -- the name is that of `ws`
  const stream = this.transport.socket?._socket;
  if (packets.length < 2 || stream?.cork === undefined) return;
  stream.cork();
  process.nextTick(() => stream.uncork!());
}
