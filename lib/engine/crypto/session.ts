import { writeUint32 } from '../base/byte-order.js';
import { DATA_OVERHEAD } from '../base/limits.js';
import type { NodeId } from '../base/node-id.js';
import sodium from '../base/sodium.cjs';
import { readTag, tag, writeMaskedHeader } from './data-header.js';
import { earlyBlock, TRAFFIC_BLOCK_BYTES, TRAFFIC_IV_BYTES, TRAFFIC_KEY_BYTES } from './key-schedule.js';
import type { PreSharedKey } from './keyring.js';
import { ReplayWindow } from './replay-window.js';
import {
  EARLY_KEYS_MS,
  MIN_FIRST_REKEY_MS,
  PREVIOUS_SESSION_MS,
  REJECT_AFTER_FORGERIES,
  REJECT_AFTER_MS,
  REJECT_AFTER_PACKETS,
  REKEY_AFTER_MS,
  REKEY_AFTER_PACKETS,
  REKEY_JITTER,
  RESPONDER_REKEY_AFTER_MS,
} from './session-limits.js';

export type SessionRole = 'initiator' | 'responder';

/** Why a datagram that matched a session was dropped. */
export type SessionDrop = 'too_short' | 'closed' | 'expired' | 'counter_limit' | 'replayed' | 'too_old' | 'forged';

/** What a handshake hands over. The traffic blocks are copied; the caller zeroes its own. */
export interface SessionSecrets {
  readonly role: SessionRole;
  /** The index that the other side writes into its packets to us, and the one that we write into ours. */
  readonly index: number;
  readonly remoteIndex: number;
  readonly remoteId: NodeId;
  readonly key: Pick<PreSharedKey, 'id' | 'header'>;
  readonly id: string;
  readonly sendBlock: Uint8Array;
  readonly receiveBlock: Uint8Array;
  readonly createdAt: number;
  /** From our last step of the handshake to the other side's answer, ms. */
  readonly answeredAfterMs: number;
  /** Uniform in [0, 1): spreads the rekey time. */
  readonly jitter: number;
}

/** Two one-way keys with their counters. Never copied, saved or resumed: a counter that goes back reuses nonces. */
export class Session {
  readonly index: number;
  readonly remoteIndex: number;
  readonly role: SessionRole;
  readonly remoteId: NodeId;
  readonly keyId: string;
  /** The pre-shared key's header key: packets in both directions are masked with it. */
  readonly headerKey: Uint8Array;
  /** 32 hex digits, safe to log. */
  readonly id: string;
  /** When `needsRekey` turns true by age alone. */
  rekeyAt: number;
  /** When `isExpired` turns true by age alone. */
  expiry: number;
  isClosed = false;

  /**
   * The other side has proved that it holds the keys. For the initiator the GoTeam was the proof; the responder waits
   * for the first authentic packet, since an OkBoss may be a replay.
   */
  confirmed: boolean;
  /** How long the other side took to answer in the handshake, ms: the round trip, or more if something was lost. */
  answeredAfterMs: number;
  receivedCount = 0;
  failedOpens = 0;
  /** Why the last `open` returned undefined. */
  lastDrop: SessionDrop = 'closed';

  private readonly createdAt: number;
  private readonly jitter: number;
  private sent = 0;
  private mayDerive = true;
  private readonly window = new ReplayWindow();
  private readonly sendKey = new Uint8Array(TRAFFIC_KEY_BYTES);
  private readonly receiveKey = new Uint8Array(TRAFFIC_KEY_BYTES);
  private readonly sendNonce = new Uint8Array(NONCE_BYTES);
  private readonly receiveNonce = new Uint8Array(NONCE_BYTES);

  constructor(secrets: SessionSecrets) {
    this.index = secrets.index;
    this.remoteIndex = secrets.remoteIndex;
    this.role = secrets.role;
    this.remoteId = secrets.remoteId;
    this.keyId = secrets.key.id;
    this.headerKey = secrets.key.header;
    this.id = secrets.id;
    this.answeredAfterMs = secrets.answeredAfterMs;
    this.jitter = secrets.jitter;
    this.createdAt = secrets.createdAt;
    this.confirmed = secrets.role === 'initiator';
    this.expiry = secrets.createdAt + REJECT_AFTER_MS;
    const rekeyAfter = secrets.role === 'initiator' ? REKEY_AFTER_MS : RESPONDER_REKEY_AFTER_MS;
    this.rekeyAt = secrets.createdAt + rekeyAfter * (1 - REKEY_JITTER + 2 * REKEY_JITTER * secrets.jitter);
    splitTrafficBlock(secrets.sendBlock, this.sendKey, this.sendNonce);
    splitTrafficBlock(secrets.receiveBlock, this.receiveKey, this.receiveNonce);
  }

  /** Packets sealed so far, which is also the counter of the next one. */
  get sentCount(): number {
    return this.sent;
  }

  /** Highest counter received, -1 before the first packet. */
  get highestReceived(): number {
    return this.window.highest;
  }

  /** Marks the first session with a peer: see `MIN_FIRST_REKEY_MS`. */
  spreadRekey(): void {
    if (this.role !== 'initiator') return;
    const maxMs = REKEY_AFTER_MS * (1 + REKEY_JITTER);
    this.rekeyAt = this.createdAt + MIN_FIRST_REKEY_MS + this.jitter * (maxMs - MIN_FIRST_REKEY_MS);
  }

  /**
   * Seals the `length` bytes of plaintext at `buffer[24]`, in place. Returns the length of the datagram that now begins
   * at `buffer[0]`, or 0 when the session may not send any more.
   */
  seal(buffer: Uint8Array, length: number, now: number): number {
    const end = DATA_OVERHEAD + length;
    if (this.isClosed || now >= this.expiry || this.sent >= REJECT_AFTER_PACKETS) return 0;
    if (!(length >= 0) || buffer.length < end) return 0;
    const counter = this.sent;
    // Counted before it is used: whatever happens below, the nonce is never taken again.
    this.sent = counter + 1;
    writeUint32(this.sendNonce, TRAFFIC_IV_BYTES, counter);
    const body = buffer.subarray(DATA_OVERHEAD, end);
    sodium.crypto_secretbox_detached(body, tag, body, this.sendNonce, this.sendKey);
    writeMaskedHeader(buffer, this.headerKey, this.remoteIndex, counter);
    return end;
  }

  /**
   * Opens a datagram in place and returns its plaintext, a view of it. Returns undefined, with the datagram unchanged
   * and the reason in `lastDrop`, when it is not authentic, not new, or too late.
   */
  open(datagram: Uint8Array, counter: number, now: number): Uint8Array | undefined {
    if (datagram.length < DATA_OVERHEAD) return this.drop('too_short');
    if (this.isClosed) return this.drop('closed');
    if (now >= this.expiry || this.failedOpens >= REJECT_AFTER_FORGERIES) return this.drop('expired');
    if (counter >= REJECT_AFTER_PACKETS) return this.drop('counter_limit');
    const verdict = this.window.check(counter);
    if (verdict !== 'fresh') return this.drop(verdict);
    writeUint32(this.receiveNonce, TRAFFIC_IV_BYTES, counter);
    // Avoids `subarray`: on a socket's Buffer it is slower, and returns a Buffer, whose `slice` does not copy.
    const { buffer, byteOffset, length } = datagram;
    const body = new Uint8Array(buffer, byteOffset + DATA_OVERHEAD, length - DATA_OVERHEAD);
    readTag(datagram);
    if (!sodium.crypto_secretbox_open_detached(body, body, tag, this.receiveNonce, this.receiveKey)) {
      this.failedOpens++;
      return this.drop('forged');
    }
    this.window.accept(counter);
    this.receivedCount++;
    if (!this.confirmed) this.answeredAfterMs = Math.min(this.answeredAfterMs, now - this.createdAt);
    this.confirmed = true;
    return body;
  }

  /** Whether this side should make the next session now. */
  needsRekey(now: number): boolean {
    return now >= this.rekeyAt || this.sent >= REKEY_AFTER_PACKETS;
  }

  /** Whether the session can neither send nor receive any more and should be removed. */
  isExpired(now: number): boolean {
    return (
      this.isClosed ||
      now >= this.expiry ||
      this.sent >= REJECT_AFTER_PACKETS ||
      this.failedOpens >= REJECT_AFTER_FORGERIES
    );
  }

  /** Derives the session for early data. Only once, because a second one would reuse its nonces, and not when retired. */
  deriveEarly(): Session | undefined {
    if (this.isClosed || !this.mayDerive) return undefined;
    this.mayDerive = false;
    const [sendBlock, receiveBlock] = [earlyBlock(this.sendKey), earlyBlock(this.receiveKey)];
    const [index, remoteIndex] = [~this.index >>> 0, ~this.remoteIndex >>> 0];
    const { role, remoteId, id, createdAt, answeredAfterMs, jitter } = this;
    const inherited = { role, remoteId, id, createdAt, answeredAfterMs, jitter };
    const key = { id: this.keyId, header: this.headerKey };
    const early = new Session({ ...inherited, key, index, remoteIndex, sendBlock, receiveBlock });
    sodium.sodium_memzero(sendBlock);
    sodium.sodium_memzero(receiveBlock);
    early.confirmed = true;
    early.expiry = createdAt + EARLY_KEYS_MS;
    return early;
  }

  /** Marks the session as replaced: it expires within `PREVIOUS_SESSION_MS`. */
  retire(now: number): void {
    this.mayDerive = false;
    this.expiry = Math.min(this.expiry, now + PREVIOUS_SESSION_MS);
  }

  /** Zeroes the keys. The session refuses everything from here on. */
  wipe(): void {
    this.isClosed = true;
    for (const secret of [this.sendKey, this.receiveKey, this.sendNonce, this.receiveNonce])
      sodium.sodium_memzero(secret);
  }

  private drop(reason: SessionDrop): undefined {
    this.lastDrop = reason;
    return undefined;
  }
}

/** XSalsa20 nonce: 20 secret bytes of the direction, then the counter. */
const NONCE_BYTES = TRAFFIC_IV_BYTES + 4;

function splitTrafficBlock(block: Uint8Array, key: Uint8Array, nonce: Uint8Array): void {
  if (block.length !== TRAFFIC_BLOCK_BYTES) throw new RangeError('a traffic block has 64 bytes');
  key.set(block.subarray(0, TRAFFIC_KEY_BYTES));
  nonce.set(block.subarray(TRAFFIC_KEY_BYTES, TRAFFIC_KEY_BYTES + TRAFFIC_IV_BYTES));
}
