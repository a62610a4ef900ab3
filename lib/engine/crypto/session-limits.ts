/**
 * How long a session lives. Times in milliseconds. The order matters: rekey by the initiator < rekey by the responder <
 * refusal, each with room for the jitter and for one whole handshake with its resends (15 s) before the next.
 */

/**
 * Session age at which the initiator rekeys (as in WireGuard). Trades handshake cost against the recorded traffic that
 * a memory dump exposes.
 */
export const REKEY_AFTER_MS = 120_000;

/** The responder takes over at this age, when the initiator cannot reach it (one-way firewall) or does not try. */
export const RESPONDER_REKEY_AFTER_MS = 150_000;

/** Max session age, even if every rekey fails. Peers enforce the same value. Must leave time to finish a rekey. */
export const REJECT_AFTER_MS = 180_000;

/**
 * Rekey jitter in each direction, so that sessions created together do not keep rekeying together. At 10% the ranges of
 * the two roles (108-132 s, 135-165 s) do not overlap.
 */
export const REKEY_JITTER = 0.1;

/**
 * The first session with a peer is rekeyed at any age from this one on. Nodes that start together then rekey evenly over
 * the period, which the jitter alone would take many periods to achieve.
 */
export const MIN_FIRST_REKEY_MS = 30_000;

/** A new session is made after this many packets sent: half of what the counter can number. */
export const REKEY_AFTER_PACKETS = 2 ** 31;

/**
 * Counters from here on are never used. The counter is 32 bits and part of the nonce: wrapping it would reuse nonces,
 * which reveals plaintexts and lets anyone forge. The distance to 2^32 is margin against off-by-one errors.
 */
export const REJECT_AFTER_PACKETS = 2 ** 32 - 2 ** 13;

/** How long a replaced session still accepts packets in flight. */
export const PREVIOUS_SESSION_MS = 15_000;

/** Max age of unused keys for early data. Trades quick rare events against the time for which stolen keys are of use. */
export const EARLY_KEYS_MS = 7_200_000;

/** Forgeries tried on one key before it is given up: the integrity limit of Poly1305 in RFC 9001 section 6.6. */
export const REJECT_AFTER_FORGERIES = 2 ** 36;
