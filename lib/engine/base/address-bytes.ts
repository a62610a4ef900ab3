import { writeUint } from './byte-order.js';
import type { Endpoint } from './endpoint.js';

/** An address as the cookie covers it: 16 bytes of IPv6, IPv4 as `::ffff:a.b.c.d`, then the port in network order. */
export const ADDRESS_BYTES = 18;

/** Writes an endpoint as 18 bytes. Returns false if the address is invalid. */
export function writeAddress(endpoint: Endpoint, into: Uint8Array): boolean {
  const address = addressToBytes(endpoint.address);
  if (address === undefined) return false;
  into.set(address);
  writeUint(into, 16, 2, endpoint.port);
  return true;
}

/** Returns 16 bytes, or undefined if invalid. Drops an IPv6 scope (`%eth0`), which is local and has two spellings. */
export function addressToBytes(text: string): Uint8Array | undefined {
  const bytes = new Uint8Array(16);
  const scope = text.indexOf('%');
  const address = scope < 0 ? text : text.slice(0, scope);
  if (address.includes(':')) return writeIpv6(address, bytes) ? bytes : undefined;
  bytes[10] = 0xff;
  bytes[11] = 0xff;
  return writeIpv4(address, bytes, 12) ? bytes : undefined;
}

/**
 * The rate-limiting key of a sender: its IPv4 address, or the /56 that providers delegate to one customer. A limit per
 * IPv6 address is easy to evade, and one per /48 would affect other customers.
 */
export function addressPrefix(bytes: Uint8Array): string {
  const prefix = isMappedIpv4(bytes) ? bytes.subarray(12, 16) : bytes.subarray(0, 7);
  return String.fromCharCode(...prefix);
}

export function isMappedIpv4(bytes: Uint8Array): boolean {
  for (let i = 0; i < 10; i++) if (bytes[i] !== 0) return false;
  return bytes[10] === 0xff && bytes[11] === 0xff;
}

/** Writes the four bytes of a dotted address. Returns false if it is invalid. */
function writeIpv4(text: string, into: Uint8Array, at: number): boolean {
  const parts = IPV4.exec(text)?.slice(1).map(Number);
  if (parts === undefined || parts.some(part => part > 255)) return false;
  into.set(parts, at);
  return true;
}

/** RFC 5952: lower case, no leading zeros, the longest run of two or more zero groups (the first of equals) as `::`. */
export function canonicalIpv6(text: string): string | undefined {
  const url = `http://[${text}]`;
  return /^[\da-f:.]+$/i.test(text) && URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : undefined;
}

function writeIpv6(text: string, into: Uint8Array): boolean {
  const canonical = canonicalIpv6(text);
  if (canonical === undefined) return false;
  const [head = [], tail = []] = canonical.split('::').map(half => half.split(':').filter(Boolean));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill('0'), ...tail];
  groups.forEach((group, i) => writeUint(into, 2 * i, 2, Number.parseInt(group, 16)));
  return true;
}

const IPV4 = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/;
