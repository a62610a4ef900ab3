import type { Endpoint } from '../../engine/index.js';

/** The addresses of the sockets that the nodes of this process have open. */
export const ownEndpoints = new Set<Endpoint>();

/** Whether one of those sockets keeps another from binding the endpoint. */
export function isOwnPort({ address, port }: Endpoint): boolean {
  return [...ownEndpoints].some(
    own => own.port === port && (covers(own.address, address) || covers(address, own.address)),
  );
}

function covers(bound: string, address: string): boolean {
  return bound === address || bound === '::' || (bound === '0.0.0.0' && !address.includes(':'));
}
