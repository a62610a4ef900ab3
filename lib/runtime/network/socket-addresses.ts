import type { Endpoint } from '../../engine/index.js';
import { BytesCache } from '../base/bytes-cache.js';
import { canonicalAddress } from './host-port.js';
import { ADDRESS_BYTES, AF_INET, AF_INET6, type Libc } from './libc.js';

/** Offsets in `sockaddr_in` and `sockaddr_in6`, which both begin with the family and the port. */
const PORT_AT = 2;
const IPV4_AT = 4;
const IPV6_AT = 8;
const SCOPE_AT = 24;
const IPV4_ADDRESS_BYTES = 16;

/** Converts between endpoints and the `sockaddr` of one socket's family. */
export class SocketAddresses {
  private readonly destinations = new WeakMap<Endpoint, Uint8Array>();
  private readonly decoded = new BytesCache(bytes => ({
    address: this.addressOf(bytes),
    port: bytes.readUInt16BE(PORT_AT),
  }));
  /** The start of a `sockaddr` that tells endpoints apart. */
  private readonly significantBytes: number;
  private readonly text = new Uint8Array(new ArrayBuffer(64));

  constructor(
    private readonly libc: Libc,
    private readonly isIpv6: boolean,
  ) {
    this.significantBytes = isIpv6 ? ADDRESS_BYTES : IPV4_AT + 4;
  }

  /** Like `encode()`, but remembers the result. Also undefined for port 0, from which only a forged datagram comes. */
  destinationOf(endpoint: Endpoint): Uint8Array | undefined {
    const known = this.destinations.get(endpoint);
    if (known !== undefined || endpoint.port === 0) return known;
    const bytes = this.encode(endpoint);
    return bytes && this.destinations.getOrInsert(endpoint, bytes);
  }

  /** Returns undefined unless the address is an IP literal that the socket can reach. */
  encode(endpoint: Endpoint): Uint8Array | undefined {
    const { libc, isIpv6 } = this;
    const [address = '', scope] = endpoint.address.split('%');
    const bytes = Buffer.alloc(isIpv6 ? ADDRESS_BYTES : IPV4_ADDRESS_BYTES);
    const family = isIpv6 ? AF_INET6 : AF_INET;
    bytes.writeUInt16LE(family);
    bytes.writeUInt16BE(endpoint.port, PORT_AT);
    const text = isIpv6 && !address.includes(':') ? `::ffff:${address}` : address;
    if (libc.inet_pton(family, text, bytes.subarray(isIpv6 ? IPV6_AT : IPV4_AT)) !== 1) return undefined;
    if (scope !== undefined && isIpv6) bytes.writeUInt32LE(libc.if_nametoindex(scope), SCOPE_AT);
    return bytes;
  }

  decode(bytes: Uint8Array): Endpoint {
    return this.decoded.get(bytes, 0, this.significantBytes);
  }

  private addressOf(bytes: Uint8Array): string {
    if (!this.isIpv6) return `${bytes[IPV4_AT]}.${bytes[IPV4_AT + 1]}.${bytes[IPV4_AT + 2]}.${bytes[IPV4_AT + 3]}`;
    const { libc, text } = this;
    const address = canonicalAddress(libc.inet_ntop(AF_INET6, bytes.subarray(IPV6_AT), text, text.length));
    const scope = new DataView(bytes.buffer, bytes.byteOffset).getUint32(SCOPE_AT, true);
    return scope === 0 ? address : `${address}%${libc.if_indextoname(scope, text) ?? scope}`;
  }
}
