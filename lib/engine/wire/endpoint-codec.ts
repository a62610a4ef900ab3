import { addressToBytes, canonicalIpv6, isMappedIpv4 } from '../base/address-bytes.js';
import { readUint, writeUint } from '../base/byte-order.js';
import type { Endpoint } from '../base/endpoint.js';

/** Bytes of an endpoint on the wire: the address (IPv4 4, IPv6 16) and the port, big endian. */
const IPV4_BYTES = 6;
const IPV6_BYTES = 18;

/** Returns undefined if the address is not an IP literal. */
export function encodeEndpoint({ address, port }: Endpoint): Uint8Array | undefined {
  const mapped = addressToBytes(address);
  if (mapped === undefined) return undefined;
  const isIpv4 = !address.includes(':');
  const bytes = new Uint8Array(isIpv4 ? IPV4_BYTES : IPV6_BYTES);
  bytes.set(isIpv4 ? mapped.slice(-4) : mapped);
  writeUint(bytes, bytes.length - 2, 2, port);
  return bytes;
}

/**
 * Returns undefined for a wrong length, port 0, or an unspecified, multicast or broadcast address: gossip must not
 * direct datagrams there. IPv4-mapped addresses are rejected too, because they could hide one of these.
 */
export function decodeEndpoint(bytes: Uint8Array): Endpoint | undefined {
  if (bytes.length !== IPV4_BYTES && bytes.length !== IPV6_BYTES) return undefined;
  const port = readUint(bytes, bytes.length - 2, 2);
  if (port === 0) return undefined;
  const isIpv4 = bytes.length === IPV4_BYTES;
  if (!(isIpv4 ? isUnicastIpv4(bytes) : isUnicastIpv6(bytes))) return undefined;
  return { address: isIpv4 ? bytes.subarray(0, 4).join('.') : formatIpv6(bytes), port };
}

/** Includes 240.0.0.0/4, which networks that are short of addresses use. */
function isUnicastIpv4(bytes: Uint8Array): boolean {
  const first = bytes[0]!;
  const isMulticast = first >= 224 && first < 240;
  const isBroadcast = first === 0xff && bytes.subarray(1, 4).every(byte => byte === 0xff);
  return first !== 0 && !isMulticast && !isBroadcast;
}

function isUnicastIpv6(bytes: Uint8Array): boolean {
  const isUnspecified = bytes.subarray(0, 16).every(byte => byte === 0);
  return bytes[0] !== 0xff && !isUnspecified && !isMappedIpv4(bytes);
}

function formatIpv6(bytes: Uint8Array): string {
  const groups = Array.from({ length: 8 }, (_, i) => readUint(bytes, 2 * i, 2).toString(16));
  return canonicalIpv6(groups.join(':'))!;
}
