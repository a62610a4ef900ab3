import type { Endpoint } from '../../base/endpoint.js';
import type { NodeId } from '../../base/node-id.js';
import type { Keyring } from '../keyring.js';
import type { SessionTable } from '../session-table.js';
import {
  ENVELOPE_NONCE_BYTES,
  ENVELOPE_OVERHEAD,
  MAX_HANDSHAKE_DATAGRAM,
  MIN_HANDSHAKE_DATAGRAM,
  openEnvelope,
} from './envelope.js';
import { type DialResult, HANDSHAKE_DROPS, type HandshakeDrop, type HandshakeOptions } from './handshake-events.js';
import { decodeGoTeam, decodeHello, decodeOhai, decodeOkBoss } from './handshake-messages.js';
import { HandshakeOutbox } from './handshake-outbox.js';
import { Initiator } from './initiator.js';
import { Responder } from './responder.js';

/** Min time between warning events of one kind, so that unauthenticated senders cannot flood the log. */
export const WARNING_INTERVAL_MS = 10_000;

/** Runs a node's handshakes (Hello, Ohai, OkBoss, GoTeam), as both initiator and responder. */
export class Handshakes {
  readonly drops = Object.fromEntries(HANDSHAKE_DROPS.map(reason => [reason, 0])) as Record<HandshakeDrop, number>;
  /** When to call `timeout()`. It is stored when it moves, because the host asks after each input. */
  deadline = Infinity;
  /** The caller takes the datagrams and the events out. */
  readonly outbox = new HandshakeOutbox();

  private keyring: Keyring;
  private readonly sessions: SessionTable;
  readonly initiator: Initiator;
  private readonly responder: Responder;
  private readonly body = new Uint8Array(MAX_HANDSHAKE_DATAGRAM - ENVELOPE_OVERHEAD);
  private undecryptableEventAt = -Infinity;
  private clockSkewEventAt = -Infinity;

  constructor(options: HandshakeOptions) {
    if (!NODE_ID.test(options.nodeId)) throw new RangeError('a node id is 32 lower-case hex digits');
    this.keyring = options.keyring;
    this.sessions = options.sessions;
    this.sessions.setKeyring(options.keyring);
    this.initiator = new Initiator(options, this.outbox, () => this.updateDeadline());
    this.responder = new Responder(options, this.outbox);
  }

  /** Starts a handshake. With `expectedId`, answers from other nodes are rejected. */
  dial(now: number, to: Endpoint, expectedId?: NodeId, roundTripMs?: number): DialResult {
    return this.initiator.dial(now, to, expectedId, roundTripMs);
  }

  /** The latest nodes whose Hello was answered after `since`. */
  initiatorsSince(since: number): NodeId[] {
    return [...this.responder.answeredAt].filter(([, at]) => at > since).map(([id]) => id);
  }

  /**
   * Handles a datagram that matched no session. Returns undefined when it was a valid step of a handshake, else why it
   * was dropped. Nothing invalid is ever answered.
   * @param waitedMs how long it may have waited for this host.
   */
  receive(now: number, from: Endpoint, datagram: Uint8Array, waitedMs = 0): HandshakeDrop | undefined {
    const drop = this.process(now, from, datagram);
    // The responder's deadline moves only with a datagram or a timeout.
    if (drop !== 'bad_size' && drop !== 'undecryptable') this.updateDeadline();
    if (drop === undefined) return undefined;
    this.drops[drop]++;
    if (drop === 'undecryptable' && now >= this.undecryptableEventAt + WARNING_INTERVAL_MS) {
      this.undecryptableEventAt = now;
      this.outbox.emit({ type: 'undecryptable', endpoint: from, datagram });
    }
    const maySignalSkew = drop === 'clock_skew' && now >= this.clockSkewEventAt + WARNING_INTERVAL_MS;
    if (maySignalSkew && this.responder.isSkewCertain(waitedMs)) {
      this.clockSkewEventAt = now;
      this.outbox.emit({ type: 'clock_skew', endpoint: from, skewMs: this.responder.lastSkewMs });
    }
    return drop;
  }

  timeout(now: number): void {
    this.responder.timeout(now);
    if (now < this.deadline) return;
    this.initiator.timeout(now);
    this.updateDeadline();
  }

  /** Changes the accepted keys. Dials under a key that is gone begin again with the new primary. */
  setKeyring(now: number, keyring: Keyring): void {
    if (keyring.cluster !== this.keyring.cluster) throw new RangeError('a node cannot change its cluster');
    this.keyring = keyring;
    this.sessions.setKeyring(keyring);
    this.initiator.setKeyring(now, keyring);
  }

  /** Zeroes all handshake secrets when the node stops. */
  wipe(): void {
    this.initiator.wipe();
    this.responder.wipe();
    this.updateDeadline();
  }

  private updateDeadline(): void {
    this.deadline = Math.min(this.initiator.deadline(), this.responder.deadline());
  }

  private process(now: number, from: Endpoint, datagram: Uint8Array): HandshakeDrop | undefined {
    if (datagram.length < MIN_HANDSHAKE_DATAGRAM || datagram.length > MAX_HANDSHAKE_DATAGRAM) return 'bad_size';
    const body = this.body.subarray(0, datagram.length - ENVELOPE_OVERHEAD);
    const key = openEnvelope(datagram, body, this.keyring.keys);
    if (key === undefined) return 'undecryptable';
    const seal = { key, nonce: datagram.subarray(0, ENVELOPE_NONCE_BYTES) };
    // Each decoder refuses the other types by their first byte.
    const ohai = decodeOhai(body);
    if (ohai !== undefined) return this.initiator.receiveOhai(now, ohai, key);
    const okBoss = decodeOkBoss(body);
    if (okBoss !== undefined) return this.responder.receiveOkBoss(now, from, okBoss, seal);
    const goTeam = decodeGoTeam(body);
    if (goTeam !== undefined) return this.initiator.receiveGoTeam(now, goTeam, seal);
    const hello = decodeHello(body);
    if (hello === undefined) return 'malformed';
    const drop = this.responder.receiveHello(now, from, hello, seal);
    if (drop === 'self') this.initiator.noticeOwnHello(hello);
    return drop;
  }
}

const NODE_ID = /^[0-9a-f]{32}$/;

/** The part of `Handshakes` that higher layers use to open sessions. */
export type Dialer = Pick<Handshakes, 'dial'>;
