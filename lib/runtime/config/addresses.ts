import { isIP } from 'node:net';
import { decodeEndpoint, encodeEndpoint, type Endpoint } from '../../engine/index.js';
import { GwyhOptionsError } from '../../shared/index.js';
import type { Seed } from '../network/discovery/seed-provider.js';
import { listSrv } from '../network/discovery/srv-provider.js';
import { type HostPort, parseHostPort } from '../network/host-port.js';
import { parseJsonArray, unquote } from './spelling.js';

export const DEFAULT_PORT = 6969;

const ADDRESS_FIX = 'use "host:port" or "[IPv6 address]:port", with a port from 1 to 65535.';

/** @param defaultHost used when the value is only a port. */
export function parseBind(value: unknown, source: string, defaultHost: string): HostPort {
  // The string "0" is a host: resolvers read it as 0.0.0.0.
  const isPort = typeof value === 'number' || (typeof value === 'string' && /^[1-9]\d*$/.test(unquote(value)));
  return parseAddress(isPort ? `:${unquote(String(value))}` : value, source, 0, defaultHost);
}

export function parsePeers(value: unknown, source: string): Seed[] {
  if (typeof value !== 'function') return parseList(value, source, parseSeed);
  const name = `${source}()`;
  return [{ name, list: async (_network, signal) => parseList(await value(signal), name, parsePeer) }];
}

export function parseAdvertise(value: unknown, source: string): Endpoint {
  const { host, port } = parseAddress(value, source, 1, '');
  if (isIP(host) === 0) throw new GwyhOptionsError(source, value, 'use an IP address, not a name.');
  // The round trip applies the checks and the canonical form of the nodes that receive the address.
  const bytes = encodeEndpoint({ address: host, port });
  const endpoint = bytes === undefined ? undefined : decodeEndpoint(bytes);
  if (endpoint === undefined) {
    throw new GwyhOptionsError(source, value, 'other nodes cannot connect to it. Use a unicast address.');
  }
  return endpoint;
}

function parseList<Entry>(value: unknown, source: string, parse: (entry: unknown, source: string) => Entry): Entry[] {
  if (typeof value !== 'string' && !Array.isArray(value)) {
    throw new GwyhOptionsError(source, value, 'use a list of "host:port".');
  }
  return [value]
    .flat()
    .flatMap((entry: unknown) => (typeof entry === 'string' ? splitAddresses(entry) : [entry]))
    .map((entry, i) => parse(entry, `${source}[${i}]`));
}

function parseSeed(value: unknown, source: string): Seed {
  const service = typeof value === 'string' ? /^srv:(.*)$/i.exec(unquote(value))?.[1] : undefined;
  // "srv:7000" is a host named "srv".
  if (service === undefined || /^\d+$/.test(service)) return parsePeer(value, source);
  if (/^[\w-]+(?:\.[\w-]+)*\.?$/.test(service))
    return { name: `srv:${service}`, list: (network, signal) => listSrv(service, network, signal) };
  throw new GwyhOptionsError(source, value, 'use a DNS name without a port, such as "srv:_gossip._udp.example.com".');
}

function parsePeer(value: unknown, source: string): HostPort {
  return parseAddress(value, source, 1, '127.0.0.1');
}

function splitAddresses(text: string): unknown[] {
  const entries = parseJsonArray(text) ?? unquote(text).split(/[\s,;]+/);
  return entries.filter(entry => entry !== '');
}

function parseAddress(value: unknown, source: string, minPort: number, defaultHost: string): HostPort {
  const invalid = (fix: string): Error => new GwyhOptionsError(source, value, fix);
  if (typeof value !== 'string') throw invalid(ADDRESS_FIX);
  let text = unquote(value)
    .replace(/^udp:\/\//i, '')
    .replace(/^localhost(?=:|$)/i, 'localhost')
    .replace(/^(?=:\d+$)/, defaultHost);
  if (text.includes('://')) throw invalid('the transport uses UDP. Use "host:port" or "udp://host:port".');
  if (/^[1-9]\d{0,4}$/.test(text)) throw invalid('the host is missing. Use "host:port".');
  if (isIP(text) === 6) {
    const mayEndInPort = isIP(/^(.*):\d+$/.exec(text)?.[1] ?? '') === 6;
    if (mayEndInPort) throw invalid('the last group could be a port. Put the IPv6 address in brackets.');
    text = `[${text}]`;
  }
  const address = parseHostPort(text, DEFAULT_PORT);
  if (address === undefined || address.port < minPort) throw invalid(ADDRESS_FIX);
  return address;
}
