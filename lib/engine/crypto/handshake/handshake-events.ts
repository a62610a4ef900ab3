import type { Endpoint } from '../../base/endpoint.js';
import type { NodeId } from '../../base/node-id.js';
import type { RandomFill } from '../../base/random.js';
import type { Keyring } from '../keyring.js';
import type { SessionTable } from '../session-table.js';
import type { Session } from '../session.js';

export interface HandshakeOptions {
  readonly nodeId: NodeId;
  readonly keyring: Keyring;
  readonly sessions: SessionTable;
  readonly random: RandomFill;
  /** Unix time, ms. Used only for the clock skew limit. */
  readonly wallClock: () => number;
  /** Clock skew limit for Hellos, ms. 0 disables it, and the wall clock is then neither read nor sent. */
  readonly timeLockMs: number;
  /** Returns the payload for the peer, at most 1,000 bytes. It is sent encrypted and authenticated. */
  readonly payload: () => Uint8Array;
  /** Whether the node is already a peer, which ends a dial without an expected id. Default: false. */
  readonly isPeer?: (id: NodeId) => boolean;
  /** Whether a dial without an expected id may connect to this node at this endpoint. Default: true. */
  readonly isKnownNode?: (id: NodeId, endpoint: Endpoint) => boolean;
  /** How long input waits while this node is swamped, ms. Otherwise, and by default, 0. */
  readonly unreadMs?: (now: number) => number;
}

/** Why a datagram that matched no session was dropped. Each has a counter in `Handshakes.drops`. */
export const HANDSHAKE_DROPS = [
  /** Too short or too long for a handshake. */
  'bad_size',
  /** Fits none of our keys: noise, another cluster, or a packet of a session that is gone. */
  'undecryptable',
  /** Decrypted, but not a valid message of this version. */
  'malformed',
  /** The source is not an IP address. */
  'bad_address',
  /** The MAC inside a Hello or Ohai is wrong. */
  'bad_mac',
  /** It carries our own node id. */
  'self',
  /** The Hello's time is too far from ours. */
  'clock_skew',
  /** The Hello was answered already. */
  'replayed',
  /** A retransmitted Hello or OkBoss that has waited in a swamped node's input behind the copy that was answered. */
  'duplicate',
  /** The global or per-prefix Hello rate limit was exceeded. */
  'rate_limited',
  'prefix_limited',
  /** An Ohai or GoTeam that matches no pending handshake. */
  'unknown_handshake',
  /** The handshake is not at the point where this message belongs. */
  'unexpected',
  /** The envelope's key differs from the handshake's. */
  'wrong_key',
  /** The responder is not the node that was dialled, or is neither a seed nor a member. */
  'wrong_id',
  /** A public key of low order. */
  'low_order',
  /** The OkBoss's timestamp is expired or in the future. */
  'stale',
  /** The OkBoss names an epoch whose keys are gone. */
  'unknown_epoch',
  /** The cookie was not issued to this address. */
  'bad_cookie',
  /** The box inside OkBoss or GoTeam does not open. */
  'bad_box',
  /** An OkBoss was repeated too often, or after its session was dropped. */
  'resend_limited',
  'session_gone',
  /** The session table is full. */
  'table_full',
  /** The local payload exceeds `MAX_HELLO_PAYLOAD`: a bug in the caller. */
  'payload_too_long',
] as const;

export type HandshakeDrop = (typeof HANDSHAKE_DROPS)[number];

/**
 * Why a dial failed. `self` and `wrong_id` mean that the address belongs to this node or to an unexpected one. An
 * on-path replay can fake both, so they are reported only if no valid answer arrives.
 */
export type HandshakeFailure = 'no_answer' | 'self' | 'wrong_id' | 'table_full';

export type HandshakeEvent = Readonly<
  /** For the responder the session is not confirmed yet. */
  | { type: 'established'; session: Session; endpoint: Endpoint; payload: Uint8Array }
  | { type: 'failed'; endpoint: Endpoint; expectedId: NodeId | undefined; reason: HandshakeFailure }
  /** A dial without an expected id reached an existing peer. */
  | { type: 'known'; endpoint: Endpoint; id: NodeId }
  /** A node that the dial does not accept has answered. Emitted once; the dial goes on in case of a replay. */
  | { type: 'other_answered'; endpoint: Endpoint; id: NodeId; expectedId: NodeId | undefined }
  /** No key opens a handshake-sized datagram. Emitted at most every 10 s. */
  | { type: 'undecryptable'; endpoint: Endpoint; datagram: Uint8Array }
  /** An authentic Hello exceeded the clock skew limit. `skewMs` is remote minus local. Emitted at most every 10 s. */
  | { type: 'clock_skew'; endpoint: Endpoint; skewMs: number }
>;

export type DialResult = 'started' | 'pending' | 'too_soon' | 'full';

export interface HandshakeTransmit {
  readonly to: Endpoint;
  readonly datagram: Uint8Array;
}
