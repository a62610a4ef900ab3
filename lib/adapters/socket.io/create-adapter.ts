import { type GwyhNode, optionParsers, parseOptions } from '../../index.js';
import { SharedByKey } from '../shared-by-key.js';
import { GwyhAdapter } from './namespace-adapter.js';
import { ServerLink } from './server-link.js';

/**
 * The options of `createAdapter()`.
 *
 * @publicApi
 */
export interface GwyhAdapterOptions {
  /** Servers with the same key reach each other's clients. Default: `'socket.io'`. */
  readonly key?: string;
  /** How long `fetchSockets()` and `serverSideEmit()` wait for answers, in milliseconds. Default: 5,000. */
  readonly requestsTimeout?: number | string;
}

const links = new SharedByKey('gwyh:io:', (node, name, key) => new ServerLink(node, name, key));

/** Throws a GwyhOptionsError. */
export function resolveAdapterOptions(options: unknown): { key: string; requestsTimeout: number } {
  const parsers = { key: optionParsers.string, requestsTimeout: optionParsers.timeout };
  return { key: 'socket.io', requestsTimeout: 5_000, ...parseOptions(options, parsers) };
}

/**
 * The `adapter` option of a socket.io server, which connects it to the servers on the other nodes. The caller starts and
 * closes the node. Throws a GwyhOptionsError for an invalid option.
 *
 * @publicApi
 */
export function createAdapter(node: GwyhNode, options: GwyhAdapterOptions = {}): (namespace: object) => GwyhAdapter {
  const { key, requestsTimeout } = resolveAdapterOptions(options);
  const link = links.get(node, key);
  // Not an arrow function: socket.io calls it with `new`.
  return function (namespace) {
    return new GwyhAdapter(namespace, link, requestsTimeout);
  };
}
