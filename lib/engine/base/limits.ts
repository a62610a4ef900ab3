/** Bytes that a data datagram adds to its plaintext: the header (8) and the authentication tag (16). */
export const DATA_OVERHEAD = 24;

/**
 * Largest datagram sent across a network: fits IPv6's minimum MTU of 1,280 with room for a tunnel, and is the base of
 * path MTU discovery for datagrams (RFC 8899, section 5.1.2). Larger ones would need IP fragments, which many networks
 * drop.
 */
export const NETWORK_DATAGRAM_BYTES = 1_200;

/** Max size of a frame that may be forwarded to any peer. Only new unicast data may be longer. */
export const MAX_FRAME_BYTES = NETWORK_DATAGRAM_BYTES - DATA_OVERHEAD;

/** Largest datagram sent to an address of the same host, where the path carries 64 KiB. */
export const LOOPBACK_DATAGRAM_BYTES = 16_384;

/**
 * Max loopback datagram for segments of large messages. Each datagram saved is two system calls saved, and messages of
 * up to 63,000 bytes fit in one. UDP allows at most 65,507.
 */
export const LOOPBACK_BULK_BYTES = 65_000;

/** Largest datagram in a jumbo frame of 9,000 bytes, over IPv6. */
export const JUMBO_DATAGRAM_BYTES = 8_952;

export const NO_BYTES = new Uint8Array(0);

/** The largest supported cluster. No table forgets a member of it. */
export const MAX_CLUSTER_SIZE = 10_000;
