import { createSocket } from 'node:dgram';
import { setTimeout as delay } from 'node:timers/promises';

/** How long the port is held at a time, and then left free, ms. An instance that starts meanwhile waits longer for it. */
const HOLD_MS = 80;
const RELEASE_MS = 30;

/** `taken` if the port cannot be bound, usually because the seed runs. */
type Outcome = 'taken' | 'silent' | { readonly caller: string };

/**
 * Finds an instance of this machine whose seed has stopped. Such instances leave the seed's port vacant for its restart,
 * and keep dialling it, so listening there reveals their addresses. Nothing is answered.
 *
 * @returns undefined at once if the port is taken, and after `timeoutMs` if no instance dials it.
 */
export async function findCallerOf(host: string, port: number, timeoutMs: number): Promise<string | undefined> {
  const deadline = performance.now() + timeoutMs;
  while (performance.now() < deadline) {
    const outcome = await listenBriefly(host, port);
    if (outcome === 'taken') return undefined;
    if (outcome !== 'silent') return outcome.caller;
    await delay(RELEASE_MS);
  }
  return undefined;
}

async function listenBriefly(host: string, port: number): Promise<Outcome> {
  const socket = createSocket('udp4');
  let timer: NodeJS.Timeout | undefined;
  const outcome = await new Promise<Outcome>(resolve => {
    socket.on('error', () => resolve('taken'));
    socket.on('message', (_, sender) => {
      if (sender.address.startsWith('127.')) resolve({ caller: `${sender.address}:${sender.port}` });
    });
    socket.bind(port, host, () => {
      timer = setTimeout(resolve, HOLD_MS, 'silent');
    });
  });
  clearTimeout(timer);
  await new Promise<void>(resolve => socket.close(resolve));
  return outcome;
}
